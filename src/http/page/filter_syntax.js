// Parses the text of a table's filter. manual/reference/console.md has the rules.

const QUOTED = String.raw`"[^"]*"|'[^']*'|“[^”]*”|‘[^’]*’`;  // Phones type the curved quotes.
const COMPARED = String.raw`(${QUOTED}|[^\s"'!=<>~:?]+)\s*(!=|<>|<=|>=|==|[=<>~])\s*`;
const CONDITION = new RegExp(String.raw`^${COMPARED}([^\s=<>].*)$`, "su");
/** "and" and "or" join terms only before a parenthesis, quoted text or a condition. */
const JOINER = String.raw`(?<joiner>&&|\|\||(?<=[\s)"'”’])(?:and|or)(?=[\s("'“‘]))(?=\s*(?:\(|${QUOTED}|${COMPARED}))`;
/** An apostrophe within a word, as in O'Brien, starts no quotation. */
const TOKEN = new RegExp(String.raw`(?<![\p{L}\p{N}])(?:${QUOTED})|${JOINER}|\S`, "giu");
const KINDS = {"and": "and", "&&": "and", "or": "or", "||": "or"};

const LOOKS_LIKE_SYNTAX = /[=<>~≠≤≥|]|&&|(^|\s)(and|or|not|xor|&)([\s(]|$)/iu;
const ODD_VALUE = /[(),;*"“”]|(^|\s)['‘!]/u;
const ODD_NUMBER = /^(\+\d|-?\.\d|-?\d+(\.\d*)?(\s|[\p{L}%]+$)|[$€£]\d)/u;
const PLAIN_NAME = /^[\p{L}\p{M}_@$][\p{L}\p{M}\p{N}_.-]*$/u;

export const isQuoted = (text) => new RegExp(`^(${QUOTED})$`).test(text);
export const unquoted = (text) => (isQuoted(text) ? text.slice(1, -1) : text);

/** Returns the tree for `filter`, or null if its parentheses do not enclose whole terms. */
function treeOf(filter) {
  const tokens = [...filter.matchAll(TOKEN)];
  let at = 0, isWellFormed = true;
  const peek = () => tokens[at]?.[0], offset = () => tokens[at]?.index ?? filter.length;
  const joiner = () => KINDS[tokens[at]?.groups.joiner?.toLowerCase()];
  const take = (token) => peek() === token && ++at > 0;
  const joined = (kind, read) => {
    const terms = [read()];
    while (joiner() === kind) {
      ++at;
      terms.push(read());
    }
    return terms.length > 1 ? {kind, terms} : terms[0];
  };
  const expression = (isNested) => joined("or", () => joined("and", () => term(isNested)));
  const term = (isNested) => {
    if (take("(")) {
      const inner = expression(true);
      if (!take(")")) isWellFormed = false;
      return inner;
    }
    // A term may have parentheses of its own, as in: title = Report (draft)
    const start = offset();
    for (let depth = 0; at < tokens.length && !joiner(); ++at) {
      if (peek() === "(") ++depth;
      else if (peek() === ")" && --depth < 0 && isNested) break;
    }
    const text = filter.slice(start, offset()).trim(), [, name, operator, value] = CONDITION.exec(text) ?? [];
    if (!text) isWellFormed = false;
    return name === undefined ? {text} : {name, operator, value};
  };
  const tree = expression(false);
  return isWellFormed && at === tokens.length ? tree : null;
}

/**
 * Returns a tree of {kind, terms}, whose `kind` is "and" or "or". Its leaves are conditions, {name,
 * operator, value}, and {text} to find. All keep their quotes. A filter that has no other reading is
 * one text. Check the tree's `doubts` before showing its rows.
 */
export function parseFilter(filter) {
  const tree = treeOf(filter);
  return !tree || (tree.text && !isQuoted(tree.text)) ? {text: filter.trim()} : tree;
}

/** Lists the names that the conditions of `tree` compare, with their quotes. */
export const namesIn = ({terms, name}) => terms?.flatMap(namesIn) ?? (name === undefined ? [] : [name]);

/**
 * Lists the unquoted parts of `tree` that may be mistakes, as {part, probe}. `probe` is a leaf that
 * selects the rows which have that part literally. If there are none, the filter must be refused.
 */
export function doubts(tree, isAlone = true) {
  const {terms, text, name, operator, value} = tree;
  if (terms) return terms.flatMap((one) => doubts(one, false));
  if (text !== undefined)
    return !isQuoted(text) && (!isAlone || LOOKS_LIKE_SYNTAX.test(text)) ? [{part: text, probe: tree}] : [];
  const isOddValue = LOOKS_LIKE_SYNTAX.test(value) || ODD_VALUE.test(value)
    || (/^[<>]=?$/.test(operator) && ODD_NUMBER.test(value));
  return [
    !isQuoted(name) && !PLAIN_NAME.test(name) && {part: name, probe: {name, operator: "!=", value: "null"}},
    !isQuoted(value) && isOddValue && {part: value, probe: {name, operator: operator === "~" ? "~" : "=", value}},
  ].filter(Boolean);
}

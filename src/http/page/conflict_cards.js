// Draws the conflicts of one row or document as a card.
//
// card:    {title, place, details, remark, sections, state}. `details` lists the row's other values
//          as [name, version]. `state` is all the data that the card's choices rely on.
// section: {label, text, details, code, write, sides, lines, warning, choices}, for one kind of
//          conflict. `warning` is what the user must know before a choice.
// side:    {title, write}, a column of the comparison.
// line:    {name, versions, isMarked}, with one version for each side.
// version: {value, refersTo, note, write, choice}. `note` stands in for an undefined value.
// write:   {writer, time_ms}. Either may be unknown.
// choice:  {label, run, kind}. A list of choices may have gaps.
import {cell, plainText, shortText} from "./cells.js";
import {h} from "./dom.js";
import {when} from "./format.js";
import {stringify} from "./json.js";
import {person, whoExactly} from "./names.js";
import {action} from "./widgets.js";

const DETAILS_SHOWN = 8, CONTEXT_SHOWN = 40;

function hash(text) {
  let sum = 0;
  for (let i = 0; i < text.length; ++i) sum = Math.imul(sum ^ text.charCodeAt(i), 16_777_619);
  return sum;
}

const byline = ({writer, time_ms: time} = {}) => !!(writer || time) && h("p", {class: "byline hint"},
  writer ? person(writer, whoExactly) : null, " ", time ? h("time", {}, when(time)) : null);

function valueOf({value, refersTo, note = "deleted"}) {
  if (value === undefined || value === "") return h("i", {class: "dim"}, value === "" ? "empty" : note);
  return refersTo ? [h("bdi", {}, refersTo), " ", h("small", {class: "dim"}, cell(value))] : cell(value);
}

const detailList = (details) => h("dl", {class: "details"}, details.map(([name, version]) =>
  h("div", {}, h("dt", {}, h("bdi", {}, name)), h("dd", {}, valueOf(version)))));

const textOf = ({value}) => (value === undefined || value?.["/"] ? "" : plainText(value));

/** Shows a version. One that is too long starts shortly before it differs from the others, and can be expanded. */
function excerpt(version, versions) {
  const texts = versions.map(textOf), text = textOf(version);
  if (shortText(text) === text || text.startsWith("data:image/")) return h("p", {}, valueOf(version));
  let common = 0;
  while (common < text.length && texts.every((one) => one[common] === text[common])) ++common;
  const start = texts.every((one) => one === text) ? 0 : common - CONTEXT_SHOWN;
  return [h("p", {}, cell(start > 0 ? `…${text.slice(start)}` : text)),
    h("details", {}, h("summary", {class: "hint"}, "Whole value"), h("bdi", {class: "value"}, text))];
}

/** Draws the table of a section. `button` draws the `choice` of a version. */
export function comparison({label, sides, lines}, button) {
  const versionCell = (version, _, versions) => h("td", {}, h("div", {class: "version"},
    h("div", {}, excerpt(version, versions), byline(version.write)), button(version.choice)));
  return h("table", {class: "versions", "aria-label": label},
    h("thead", {}, h("tr", {}, h("td"), sides.map(({title, write}) => h("th", {scope: "col"}, title, byline(write))))),
    h("tbody", {}, lines.map(({name, versions, isMarked}) => h("tr", {class: isMarked && "marked"},
      h("th", {scope: "row"}, h("bdi", {}, name)), versions.map(versionCell)))));
}

/** The card has buttons only if `isWritable`. */
export function conflictCard({title, place, details = [], remark, sections, state}, isWritable) {
  // `update` keeps a button with the same key, and with it the data that the button was made for.
  const key = hash(stringify(state));
  let buttons = 0;
  const button = (choice) => isWritable && !!choice
    && action(choice.label, choice.run, {class: choice.kind, "data-key": `${key} ${++buttons} ${choice.label}`});
  const section = (one) => h("div", {class: "dispute"},
    h("p", {}, h("span", {class: "badge behind"}, one.label), " ", one.text),
    one.details?.length > 0 && detailList(one.details),
    one.code ? h("pre", {}, one.code) : null, byline(one.write),
    one.lines?.length > 0 && comparison(one, button),
    one.warning ? h("p", {}, one.warning) : null,
    isWritable && !!one.choices?.some(Boolean) && h("div", {class: "row"}, one.choices.map(button)));
  return h("section", {class: "card conflict"},
    h("header", {},
      h("div", {class: "row"}, h("h2", {}, h("bdi", {}, title)), place ? h("bdi", {class: "tag"}, place) : null),
      details.length > 0 && detailList(details.slice(0, DETAILS_SHOWN)),
      details.length > DETAILS_SHOWN && h("details", {},
        h("summary", {class: "hint"}, `${details.length - DETAILS_SHOWN} more`),
        detailList(details.slice(DETAILS_SHOWN))),
      remark && h("p", {}, remark)),
    sections.map(section));
}

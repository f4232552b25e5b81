// Shows identities by their local or shared names. Another admin may have chosen a shared name, so it
// can be any text, and several identities can have it.
import {h} from "./dom.js";

const BIDI_OVERRIDES = /[\u202a-\u202e\u2066-\u2069]/g;
const RIGHT_TO_LEFT = /[\u0590-\u08ff\u200f\ufb1d-\ufdff\ufe70-\ufefc\u{10800}-\u{10fff}\u{1e800}-\u{1efff}]/u;

let names = new Map(), self;

/**
 * `list` is the result of member.names. `identity` is this daemon's, if it is known. `members` is the
 * set of the identities that have a role.
 */
export function setNames(list, identity, members) {
  const counts = (some) => some.reduce((all, {name}) => all.set(name, (all.get(name) ?? 0) + 1), new Map());
  // A machine that replaces a revoked one may have its name without being ambiguous.
  const amongAll = counts(list), amongMembers = counts(list.filter(({did}) => members.has(did)));
  names = new Map(list.map(({did, name, shared}) =>
    [did, {name, shared, isAmbiguous: (members.has(did) ? amongMembers : amongAll).get(name) > 1}]));
  self = identity;
}

export const nameOf = (did) => names.get(did)?.name;

export const hasSharedName = (did) => !!names.get(did)?.shared;

export const shortId = (did) => `…${did.slice(-8)}`;

/** Returns `name` in a form that cannot reorder the text around it. */
export function isolated(name) {
  const plain = name.replace(BIDI_OVERRIDES, "\ufffd");
  return RIGHT_TO_LEFT.test(plain) ? `\u2068${plain}\u2069` : plain;
}

/** Returns the name of `did`, or the end of the identity, or both if the name is ambiguous. */
export function who(did) {
  const {name, isAmbiguous} = names.get(did) ?? {};
  return name ? `${isolated(name)}${isAmbiguous ? ` (${shortId(did)})` : ""}` : shortId(did);
}

/** Like `who`, and says so if the identity is this daemon's. */
export const whoExactly = (did) => `${who(did)}${did === self ? " (this daemon)" : ""}`;

/** The name as an element, with the whole identity as its tooltip. */
export const person = (did, name = who) => h("bdi", {title: did}, name(did));

/** Replaces the identities in a message by names. */
export const withNames = (text) => text.replace(/did:key:\w+/g, who);

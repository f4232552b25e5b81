// Text encodings of bytes. Decoding throws on a letter that is not in the alphabet.

export const BASE32 = "abcdefghijklmnopqrstuvwxyz234567";
export const BASE36 = "0123456789abcdefghijklmnopqrstuvwxyz";
export const BASE58 = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz";

export function toBase64(bytes) {
  let text = "";
  for (let at = 0; at < bytes.length; at += 8192) text += String.fromCharCode(...bytes.subarray(at, at + 8192));
  return btoa(text).replace(/=+$/, "");
}

export const fromBase64 = (text) => Uint8Array.from(atob(text), (letter) => letter.charCodeAt(0));
export const toBase64Url = (bytes) => toBase64(bytes).replaceAll("+", "-").replaceAll("/", "_");
export const fromBase64Url = (text) => fromBase64(text.replaceAll("-", "+").replaceAll("_", "/"));

const digitsOf = (text, alphabet) => Array.from(text, (letter) => {
  if (!alphabet.includes(letter)) throw new TypeError(`Unexpected letter "${letter}".`);
  return alphabet.indexOf(letter);
});

/** Regroups digits of `from` bits into digits of `to` bits, and drops the bits that are left. */
function regroup(digits, from, to) {
  const out = [];
  let buffer = 0, bits = 0;
  for (const digit of digits) {
    buffer = buffer << from | digit;
    for (bits += from; bits >= to; bits -= to) out.push(buffer >> bits - to & (1 << to) - 1);
  }
  return out;
}

export const toBase32 = (bytes) => regroup([...bytes, 0], 8, 5).slice(0, Math.ceil(bytes.length * 8 / 5)).map((digit) => BASE32[digit]).join("");
export const fromBase32 = (text) => Uint8Array.from(regroup(digitsOf(text, BASE32), 5, 8));

/** Converts a number between bases. Leading zeros are lost; no CID or key starts with one. */
function rebase(digits, from, to) {
  const out = [];
  for (let rest = digits.reduce((sum, digit) => sum * BigInt(from) + BigInt(digit), 0n); rest; rest /= BigInt(to)) out.unshift(Number(rest % BigInt(to)));
  return out;
}

export const toBase58 = (bytes) => rebase(bytes, 256, 58).map((digit) => BASE58[digit]).join("");
export const fromRadix = (text, alphabet) => Uint8Array.from(rebase(digitsOf(text, alphabet), alphabet.length, 256));

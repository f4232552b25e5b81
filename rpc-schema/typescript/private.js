// Values that only their author can read. ../vectors/README.md gives the format.
import { concat, encode, Reader, utf8 } from "./cbor.js";
import { subtle } from "./record.js";
import { fromJson } from "./values.js";

const LABEL = utf8("ptwop/private/1");
const NONCE_BYTES = 12;

async function crypt(operation, seed, address, key, iv, bytes) {
  const material = await subtle().importKey("raw", seed, "HKDF", false, ["deriveKey"]);
  const secret = await subtle().deriveKey({ name: "HKDF", hash: "SHA-256", salt: utf8(address), info: LABEL }, material,
                                          { name: "AES-GCM", length: 256 }, false, [operation]);
  return new Uint8Array(await subtle()[operation]({ name: "AES-GCM", iv, additionalData: utf8(key) }, secret, bytes));
}

const isEncrypted = (value) => ArrayBuffer.isView(value) && LABEL.every((byte, i) => value[i] === byte);

export const isEncryptedJson = (json) => Boolean(json?.["/"]) && isEncrypted(fromJson(json));

/** Whether a write must become private if it replaces a private value. It is `public` if the app has asked for that. */
export const inheritsPrivacy = (write) => write.json !== undefined && !write.private && !write.public && !isEncryptedJson(write.json);

export async function encrypt(seed, address, key, json) {
  const nonce = crypto.getRandomValues(new Uint8Array(NONCE_BYTES));
  return concat([LABEL, nonce, await crypt("encrypt", seed, address, key, nonce, encode(json))]);
}

export async function decrypt(seed, address, key, bytes) {
  const start = LABEL.length + NONCE_BYTES;
  const plain = isEncrypted(bytes)
    && await crypt("decrypt", seed, address, key, bytes.subarray(LABEL.length, start), bytes.subarray(start)).catch(() => null);
  if (!plain) throw new TypeError("This author did not encrypt the value for this key and channel.");
  const reader = new Reader(plain), json = reader.item();
  reader.end();
  return json;
}

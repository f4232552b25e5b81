// A message board on an `owned` channel. ../start-dapp.md explains it.
import { Author, Client } from "./ptwop/index.js";

const PAGE_SIZE = 50;
const $ = (selector, within = document) => within.querySelector(selector);
const showError = (error) => { $("#error").textContent = error.message; };
addEventListener("error", showError);
addEventListener("unhandledrejection", (event) => showError(event.reason));
if (!isSecureContext) throw new Error("Browsers sign only on HTTPS or localhost. Open the board there.");

const { channel, gateways } = document.documentElement.dataset;
const [first, ...others] = gateways.split(" ");
const me = await Author.load();
const board = await new Client(first).mirror(channel, { author: me, gateways: others });
let shown = PAGE_SIZE, editing = null;

// A stranger can store any value under any key of their own, so check the type of all that is read.
const textOf = (value, length) => (typeof value === "string" ? value.slice(0, length) : "");
const nameOf = (author) => textOf(board.get(`~${author}/name`)?.value, 40).trim();

function toPost({ key, value, author, time_ms, pending }) {
  const text = key.startsWith(`~${author}/posts/`) ? textOf(value?.text, 1000) : "";
  // An edit keeps the post's place. It cannot claim a future time to stay on top.
  const edited = Number.isInteger(value?.posted_ms) && value.posted_ms > 0 && value.posted_ms < time_ms;
  return { key, text, author, pending, edited, posted_ms: edited ? value.posted_ms : time_ms };
}

function toElement(post) {
  const item = $("template").content.firstElementChild.cloneNode(true);
  const name = nameOf(post.author) || "Anonymous";
  const time = new Date(post.posted_ms).toLocaleString([], { dateStyle: "medium", timeStyle: "short" });
  // textContent never parses markup.
  $(".avatar", item).textContent = [...name][0];
  $(".name", item).textContent = name;
  $(".author", item).textContent = post.author.slice(-16);
  $(".time", item).textContent = post.pending ? "not sent yet" : time + (post.edited ? " · edited" : "");
  $(".text", item).textContent = post.text;
  $(".author", item).title = post.key;
  item.style.setProperty("--hue", parseInt(post.author.slice(-6), 36) % 360);
  // Hiding the buttons is a courtesy: every replica rejects a write to another author's key.
  $(".actions", item).hidden = post.author !== me.did;
  $(".edit", item).onclick = () => edit(post);
  $(".delete", item).onclick = () => board.delete(post.key);
  return item;
}

function showPosts() {
  const posts = board.list({ prefix: "~" }).map(toPost).filter((post) => post.text.trim());
  posts.sort((a, b) => b.posted_ms - a.posted_ms);
  $("#posts").replaceChildren(...posts.slice(0, shown).map(toElement));
  $("#older").hidden = posts.length <= shown;
  $("#notice").textContent = textOf(board.get("notice")?.value, 1000);  // Only admins can write this key.
}

function showStatus() {
  const { online, gateway, queued, error } = board.status;
  $("#status").title = error?.message ?? "";
  $("#status").className = online ? "online" : "";
  $("#status").textContent = (online ? `Online via ${new URL(gateway).host}` : "Offline") + (queued ? ` · ${queued} to send` : "");
}

/** Puts a post into the form, or with null clears the form. */
function edit(post) {
  editing = post;
  $("#text").value = post?.text ?? "";
  $("#send").textContent = post ? "Save" : "Post";
  $("#cancel").hidden = !post;
  $("#text").focus();
}

$("form").onsubmit = async (event) => {
  event.preventDefault();
  const text = $("#text").value.trim(), name = $("#name").value.trim();
  if (!text) return;
  $("#error").textContent = "";
  $("#send").disabled = true;
  const post = editing;
  edit(null);  // Before the write, because a refusal can arrive first and puts the text back.
  try {
    if (name !== nameOf(me.did)) await board.put(`${me.prefix}name`, name);
    await board.put(post?.key ?? `${me.prefix}posts/${crypto.randomUUID()}`, { text, posted_ms: post?.posted_ms });
  } catch (error) {
    edit(post);
    $("#text").value = text;
    throw error;
  } finally {
    $("#send").disabled = false;
  }
};
$("#cancel").onclick = () => edit(null);
$("#older").onclick = () => { shown += PAGE_SIZE; showPosts(); };

board.subscribe((event) => {
  if (event.type === "change") showPosts();
  if (event.type === "rejected" || event.type === "conflict") {
    showError(event.error ?? new Error("Your change was not saved: a later change or deletion replaced it."));
    $("#text").value ||= event.value?.text ?? "";
  }
  showStatus();
});
showPosts();
showStatus();
$("#name").value = nameOf(me.did);
$("#send").disabled = false;

// The mirror keeps the data. To start offline, the browser also needs a copy of the page's files.
if (navigator.serviceWorker) {
  const policy = globalThis.trustedTypes?.createPolicy("worker", { createScriptURL: () => "offline.js" });
  const files = performance.getEntriesByType("resource").map(({ name }) => name).filter((url) => /\.(js|css)$/.test(url));
  caches.open("board").then((cache) => cache.addAll([...new Set([location.pathname, ...files])]))
    .then(() => navigator.serviceWorker.register(policy?.createScriptURL("") ?? "offline.js")).catch(console.warn);
}

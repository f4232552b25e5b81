// A message board on an `owned` channel. ../start-dapp.md explains it.
import { Author, Client } from "./ptwop/index.js";

const PAGE_SIZE = 20, SKIPPED_MAX = 500, RECOUNT_MS = 10_000;
const $ = (selector, within = document) => within.querySelector(selector);
const showError = (error) => { $("#error").textContent = error.message; };
addEventListener("error", showError);
addEventListener("unhandledrejection", (event) => showError(event.reason));
if (!isSecureContext) throw new Error("Browsers sign only on HTTPS or localhost. Open the board there.");

const { channel, gateways } = document.documentElement.dataset;
const [first, ...others] = gateways.split(" ");
const me = await Author.load();
const open = (selection) => new Client(first).mirror(channel, { author: me, user: me.did, gateways: others, ...selection });
const timeline = await open({ path: "posts/", reverse: true, limit: PAGE_SIZE });
const mine = await open({ prefix: me.prefix });
const notices = await open({ prefix: "notice" });
const likes = new Map();
let posts = [], shown = PAGE_SIZE, listed = PAGE_SIZE, editing = null;

// A stranger can store any value under any key of their own, so check the type of all that is read.
const textOf = (value, length) => (typeof value === "string" ? value.slice(0, length) : "");
const myName = () => textOf(mine.get(`${me.prefix}name`)?.value, 40);
const newKey = () => `${me.prefix}posts/${String(timeline.now()).padStart(13, "0")}-${crypto.randomUUID().slice(0, 8)}`;

function toPost({ key, value, author, pending }) {
  const [, id, digits] = /^[^/]+\/posts\/((\d{13})-\w{1,8})$/.exec(key) ?? [], posted_ms = Number(digits);
  // A post cannot claim a future time to stay on top.
  const due = id && (author === me.did || posted_ms < timeline.now() + 60_000);
  return { key, author, pending, posted_ms, text: due ? textOf(value?.text, 1000) : "", name: textOf(value?.name, 40).trim(),
           edited: value?.edited === true, likePath: `likes/${id}/${author}` };
}

function toElement(post) {
  const item = $("template").content.firstElementChild.cloneNode(true);
  const name = post.name || "Anonymous", like = me.prefix + post.likePath;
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
  $(".edit", item).hidden = $(".delete", item).hidden = post.author !== me.did;
  $(".edit", item).onclick = () => edit(post);
  $(".delete", item).onclick = () => timeline.delete(post.key);
  $(".like", item).onclick = () => (mine.get(like) ? mine.delete(like) : mine.put(like, true));
  return item;
}

function showPosts() {
  const entries = timeline.list(), valid = entries.map(toPost).filter((post) => post.text.trim());
  posts = valid.slice(0, shown);
  $("#posts").replaceChildren(...posts.map(toElement));
  $("#older").hidden = valid.length <= shown && !timeline.status.more;
  showLikes();
  countLikes(posts.filter((post) => !likes.has(post.likePath)));
  // Records that are not posts take up places in the list.
  if (valid.length < shown && entries.length === listed && listed < shown + SKIPPED_MAX) {
    listed += PAGE_SIZE;
    timeline.more();
  }
}

function showLikes() {
  document.querySelectorAll("#posts .like").forEach((button, i) => {
    button.textContent = `Like ${likes.get(posts[i].likePath) ?? ""}`;
    button.setAttribute("aria-pressed", Boolean(mine.get(me.prefix + posts[i].likePath)));
  });
}

async function countLikes(some = posts) {
  if (!some.length) return;
  // While offline, the last counts stay.
  const counts = await timeline.count(some.map((post) => post.likePath), { exact: true }).catch(() => []);
  for (const { path, count, capped } of counts) likes.set(path, count + (capped ? "+" : ""));
  showLikes();
}

function showNotice() {
  $("#notice").textContent = textOf(notices.get("notice")?.value, 1000);  // Only admins can write this key.
}

/** The mirror keeps the writes that failed, also across reloads, until the visitor decides on each. */
function showFailure() {
  const [write] = mine.snapshot().failed;
  $("#failed").hidden = !write;
  if (!write) return;
  $("#reason").textContent = `Not saved: ${write.error?.message ?? "A later change or deletion replaced it."}`;
  $("#draft").textContent = write.value?.text ?? `${write.deleted ? "Delete" : "Save"} ${write.key.slice(me.prefix.length)}`;
  $("#retry").onclick = async () => {
    $("#error").textContent = await mine.retry(write.id) ? "" : "A later change is still waiting to be sent.";
  };
  $("#discard").onclick = () => mine.discard(write.id);
}

function showStatus() {
  const { online, gateway, queued, error } = timeline.status;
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
  edit(null);
  try {
    if (name !== myName()) await mine.put(`${me.prefix}name`, name);
    await timeline.put(post?.key ?? newKey(), { text, name, edited: Boolean(post) });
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

timeline.subscribe((event) => {
  if (event.type === "change") showPosts();
  showStatus();
});
mine.subscribe((event) => {
  showFailure();
  showLikes();
  if (event.type === "change") countLikes(posts.filter((post) => event.keys.includes(me.prefix + post.likePath)));
});
notices.subscribe(showNotice);
setInterval(() => document.hidden || countLikes(), RECOUNT_MS);
for (const show of [showPosts, showNotice, showFailure, showStatus]) show();
$("#name").value = myName();
$("#send").disabled = false;

// The mirror keeps the data. To start offline, the browser also needs a copy of the page's files.
if (navigator.serviceWorker) {
  const policy = globalThis.trustedTypes?.createPolicy("worker", { createScriptURL: () => "offline.js" });
  const files = performance.getEntriesByType("resource").map(({ name }) => name).filter((url) => /\.(js|css)$/.test(url));
  caches.open("board").then((cache) => cache.addAll([...new Set([location.pathname, ...files])]))
    .then(() => navigator.serviceWorker.register(policy?.createScriptURL("") ?? "offline.js")).catch(console.warn);
}

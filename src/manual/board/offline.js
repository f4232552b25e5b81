// A service worker: if the web host fails or is slow, it serves the copy that board.js has cached.
async function load(request) {
  const copy = await caches.match(request, { ignoreSearch: true });
  if (!copy) return fetch(request);
  const fresh = await fetch(request, { signal: AbortSignal.timeout(3000) }).catch(() => null);
  return fresh?.ok ? fresh : copy;
}

addEventListener("fetch", (event) => {
  if (event.request.method === "GET") event.respondWith(load(event.request));
});

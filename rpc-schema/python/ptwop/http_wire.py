"""JSON-RPC over HTTP/1.1, directly or through a proxy.

`http.client` cannot wait in an event loop, so this module reads the responses itself.
"""

import dataclasses
import re
import socket
import ssl
import urllib.parse
from typing import Any

from ptwop import errors
from ptwop.exchange import Disconnected, parse_json, parse_response, send_request
from ptwop.runtime import Runtime
from ptwop.stream import Broken, Stream, TlsStream

HEADERS_MAX = 200
# Maps a proxy's HTTP status to the closest daemon error. Any other status becomes InvalidRequest.
PROXY_ERRORS = {401: errors.NotPermitted, 403: errors.NotPermitted, 413: errors.TooLarge, 429: errors.Overloaded}
CODES = {kind: code for code, kind in errors.BY_CODE.items()}


@dataclasses.dataclass
class Response:
    status: int
    reason: str
    headers: dict[str, str]
    body: bytes


async def read_headers(stream: Stream) -> dict[str, str]:
    headers: dict[str, str] = {}
    for _ in range(HEADERS_MAX):
        line = (await stream.read_line()).decode("latin-1").strip()
        if not line:
            return headers
        name, _, value = line.partition(":")
        headers[name.lower()] = value.strip()
    raise Broken("The HTTP response has too many headers")


async def read_chunks(stream: Stream) -> bytes:
    chunks: list[bytes] = []
    while size := re.match(rb"[0-9a-fA-F]{1,16}(?=[;\s])", await stream.read_line()):
        if int(size[0], 16) == 0:
            await read_headers(stream)  # Trailers.
            return b"".join(chunks)
        chunks.append(await stream.read(int(size[0], 16)))
        if (await stream.read_line()).strip():
            break
    raise Broken("The HTTP response has a malformed chunk")


async def read_response(stream: Stream) -> Response:
    status = 100
    while status < 200:
        start = re.match(r"HTTP/1\.([01]) ([0-9]{3})(.*)", (await stream.read_line()).decode("latin-1"))
        if not start:
            raise Broken("The response is not HTTP")
        status, headers = int(start[2]), await read_headers(stream)
        reason = start[3].strip()
        if start[1] == "0" or "close" in headers.get("connection", "").lower():
            stream.reusable = False
    if status in (204, 304):
        body = b""
    elif "chunked" in headers.get("transfer-encoding", "").lower():
        body = await read_chunks(stream)
    elif "content-length" not in headers:
        body = await stream.read_to_end()
    elif re.fullmatch("[0-9]{1,16}", headers["content-length"]):
        body = await stream.read(int(headers["content-length"]))
    else:
        raise Broken("The HTTP response has a malformed Content-Length")
    return Response(status, reason, headers, body)


def error_of(response: Response) -> dict[str, Any]:
    """The JSON-RPC error for a status other than 200. Raises Broken for a proxy's 5xx."""
    match parse_json(response.body):
        case {"code": int(code), "detail": str(detail), "kind": str(kind), "retryable": bool(retryable)}:
            return {"code": code, "message": detail, "data": {"kind": kind, "retryable": retryable}}
    message = f"A proxy or another server answered HTTP {response.status} {response.reason}".rstrip()
    if response.status >= 500 or response.status == 408:
        raise Broken(message)
    if location := response.headers.get("location"):
        message += f" (to {location})"
    nearest = PROXY_ERRORS.get(response.status, errors.InvalidRequest)
    kind = re.sub("(?<=.)(?=[A-Z])", "_", nearest.__name__).lower()
    return {
        "code": CODES[nearest],
        "message": f"{message}. Check the URL and the proxy's settings.",
        "data": {"kind": kind, "retryable": nearest is errors.Overloaded, "status": response.status},
    }


class Http:
    def __init__(self, url: str, token: str) -> None:
        parts = urllib.parse.urlsplit(url)
        if not parts.hostname or "@" in parts.netloc:
            raise ValueError("The URL needs a host, and takes no user or password: pass token=… instead.")
        if not re.fullmatch("[ -~]*", token):
            raise ValueError("The token contains a line break or another invalid character.")
        self.address = f"{parts.scheme}://{parts.netloc}{parts.path}"
        self._host = parts.hostname
        self._port = parts.port or (443 if parts.scheme == "https" else 80)
        # The context that `http.client` uses, which programs may replace (PEP 476).
        self._tls = ssl._create_default_https_context() if parts.scheme == "https" else None
        path = urllib.parse.quote(parts.path.rstrip("/"), safe="/%:@!$&'()*+,;=")
        host = parts.netloc if parts.netloc.isascii() else parts.netloc.encode("idna").decode()
        authorization = f"Authorization: Bearer {token}\r\n" if token else ""
        self._head = (
            f"POST {path}/rpc HTTP/1.1\r\nHost: {host}\r\n{authorization}"
            "Accept-Encoding: identity\r\nContent-Type: application/json\r\nContent-Length: "
        ).encode()

    async def connect(self, runtime: Runtime, timeout_s: float) -> Stream:
        reason = ""
        for family, _, _, _, address in await self._resolve(runtime):
            stream = None
            try:
                stream = TlsStream(runtime, family, timeout_s, self._tls, self._host) if self._tls else Stream(runtime, family, timeout_s)
                await stream.connect(address)
                return stream
            except BaseException as error:
                if stream:
                    stream.close()
                if isinstance(error, ssl.SSLCertVerificationError):
                    raise Disconnected(f"The certificate of {self._host} is not trusted ({error.verify_message})", sent=False) from error
                if not isinstance(error, Broken):
                    raise
                reason = str(error)
        raise Broken(f"Cannot connect to {self._host}, port {self._port} ({reason})")

    async def exchange(self, stream: Stream, request: bytes) -> Any:
        await send_request(stream, b"%b%d\r\n\r\n%b" % (self._head, len(request), request))
        response = await read_response(stream)
        return parse_response(response.body) if response.status == 200 else {"id": None, "error": error_of(response)}

    async def _resolve(self, runtime: Runtime) -> list[Any]:
        def look_up(flags: int = 0) -> list[Any]:
            return socket.getaddrinfo(self._host, self._port, type=socket.SOCK_STREAM, flags=flags)

        try:
            return look_up(socket.AI_NUMERICHOST)
        except socket.gaierror:
            pass
        try:
            return await runtime.run_blocking(look_up)
        except socket.gaierror as error:
            raise Broken(f"Cannot resolve {self._host} ({error.strerror})") from error

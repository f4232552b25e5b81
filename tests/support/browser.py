"""A real browser without a window, told what to do over a pipe (https://chromedevtools.github.io/devtools-protocol/)."""

import base64
import itertools
import json
import os
import pathlib
import shutil
import subprocess
import time

PROGRAM = shutil.which("chromium") or shutil.which("google-chrome")
PATIENCE_S = 20


class Browser:
    """One page. `run` gives what its JavaScript comes to."""

    def __init__(self, profile, width=1200, height=800):
        self.ids = itertools.count(1)
        self.seen = []  # What the page complained of.
        read_end, self.commands = os.pipe()
        self.answers, write_end = os.pipe()
        # Not sh, which knows no descriptors beyond 9.
        command = (
            f"exec {PROGRAM} --headless=new --no-sandbox --disable-gpu --no-first-run --disable-background-networking "
            f"--remote-debugging-pipe --user-data-dir={profile} --window-size={width},{height} about:blank 3<&{read_end} 4>&{write_end}"
        )
        self.process = subprocess.Popen(
            ["bash", "-c", command],
            pass_fds=(read_end, write_end),
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
        )
        os.close(read_end)
        os.close(write_end)
        self.unread, self.session = b"", None
        target = next(one for one in self._call("Target.getTargets")["targetInfos"] if one["type"] == "page")
        self.session = self._call("Target.attachToTarget", targetId=target["targetId"], flatten=True)["sessionId"]
        for domain in ("Page", "Runtime", "Log"):
            self._call(f"{domain}.enable")

    def close(self):
        self.process.kill()
        self.process.wait()
        os.close(self.commands)
        os.close(self.answers)

    def _next(self):
        while b"\0" not in self.unread:
            chunk = os.read(self.answers, 1 << 20)
            assert chunk, "the browser is gone"
            self.unread += chunk
        message, _, self.unread = self.unread.partition(b"\0")
        return json.loads(message)

    def _call(self, method, **params):
        number = next(self.ids)
        request = {"id": number, "method": method, "params": params, **({"sessionId": self.session} if self.session else {})}
        os.write(self.commands, json.dumps(request).encode() + b"\0")
        while True:
            answer = self._next()
            if answer.get("id") == number:
                assert "error" not in answer, (method, answer["error"])
                return answer["result"]
            if answer.get("method") == "Runtime.exceptionThrown":
                self.seen.append(answer["params"]["exceptionDetails"]["exception"].get("description", "an exception"))
            if answer.get("method") == "Log.entryAdded" and answer["params"]["entry"]["level"] == "error":
                self.seen.append(answer["params"]["entry"]["text"])

    def open(self, url):
        self._call("Page.navigate", url=url)

    def run(self, script):
        done = self._call("Runtime.evaluate", expression=script, awaitPromise=True, returnByValue=True, userGesture=True)
        assert "exceptionDetails" not in done, done["exceptionDetails"]
        return done["result"].get("value")

    def wait(self, script):
        """Until it comes to something that is true."""
        until = time.monotonic() + PATIENCE_S
        guarded = f"(() => {{ try {{ return {script} }} catch {{ return false }} }})()"  # the page may still be on its way
        while not (value := self.run(guarded)):
            assert time.monotonic() < until, f"never: {script}\n{self.run('document.body.innerText')[:2000]}\n{self.seen}"
            time.sleep(0.02)
        return value

    def click(self, text):
        """Clicks the last button, or link within the page, whose text starts with `text`."""
        controls = """[...document.querySelectorAll('button, summary, a[href^="#"]')]"""
        found = f"{controls}.filter((one) => one.innerText.trim().startsWith({json.dumps(text)})).at(-1)"
        self.wait(f"({found}.click(), true)")

    def type(self, selector, text):
        self.wait(f"!!document.querySelector({json.dumps(selector)})")
        self.run(
            f"{{ const field = [...document.querySelectorAll({json.dumps(selector)})].at(-1); field.value = {json.dumps(text)}; "
            "field.dispatchEvent(new Event('input', {bubbles: true})); }"
        )

    def keys(self, *pressed):
        """Keys by their names, and text: where the keyboard is."""
        codes = {"Enter": 13, "Escape": 27, "Tab": 9}
        for one in pressed:
            if one not in codes:
                self._call("Input.insertText", text=one)
                continue
            key = {"key": one, "code": one, "windowsVirtualKeyCode": codes[one]}
            self._call("Input.dispatchKeyEvent", type="keyDown", **key, **({"text": "\r"} if one == "Enter" else {}))
            self._call("Input.dispatchKeyEvent", type="keyUp", **key)

    def text(self):
        return self.run("document.body.innerText")

    def colours(self, scheme):
        self._call("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": scheme}])

    def time_zone(self, name):
        self._call("Emulation.setTimezoneOverride", timezoneId=name)

    def size(self, width, height):
        self._call("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=width < 600)

    def save_downloads(self, folder):
        self._call("Browser.setDownloadBehavior", behavior="allow", downloadPath=str(folder))

    def picture(self, path):
        pathlib.Path(path).write_bytes(base64.b64decode(self._call("Page.captureScreenshot", format="png")["data"]))

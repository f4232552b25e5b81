"""A real admin daemon whose `log` channel is filled by generated sensors (sensors.cpp), on a clock that can be moved."""

import json
import pathlib
import struct
import subprocess
import time
from collections.abc import Iterable

from daemon import BUILD, PTWOPD, Daemon
from growth import require

PROGRAM = BUILD / "tests/bench/bench_sensors"
SHIFTED_CLOCK = BUILD / "tests/bench/libshifted_clock.so"
CHANNEL = "readings"
HOUR_MS, DAY_MS = 3_600_000, 86_400_000
YEAR_DAYS = 365
SILENT_DAYS = 10  # The last sensor sends nothing in so many days at the end of the first year.
READINGS_PER_FILE = 20_000
CALL_LIMIT_S = 300


def call(daemon: Daemon, method: str, **params: object) -> dict:
    """Like Daemon.call, but spends no time on schemas. Raises TimeoutError after CALL_LIMIT_S."""
    with daemon.connect(validate=False, timeout_s=CALL_LIMIT_S) as connection:
        return connection.call(method, **params)


def reading(sensor: int, time_ms: int) -> dict[str, object]:
    return {"sensor": f"sensor-{sensor:04}", "celsius": 15.5 + (sensor + time_ms // DAY_MS) % 10}


class Fleet:
    """`count` generated sensors and their admin, with all files in `folder`. Day 0 begins a year before the real present.

    The caller ends the daemons.
    """

    def __init__(self, folder: pathlib.Path, count: int, binary: pathlib.Path = PTWOPD) -> None:
        self.folder, self.count, self.binary = folder, count, binary
        self.clock, self.control = folder / "clock", folder / "control.car"
        self.admin = self.daemon("admin")
        self.clock.touch()
        self.shift_s = 0
        self.start_ms = self.now_ms() - YEAR_DAYS * DAY_MS
        self.ids = subprocess.run([PROGRAM, "ids", str(count)], check=True, capture_output=True, text=True).stdout.split()
        self.address = ""
        self.set_day(0)

    def daemon(self, name: str) -> Daemon:
        """Returns a daemon on the fleet's clock, not started yet."""
        environment = {"LD_PRELOAD": str(SHIFTED_CLOCK), "PTWOP_SHIFTED_CLOCK": str(self.clock)}
        return Daemon(self.folder / name, extra=["--trust-clock-after", "0"], binary=self.binary, environment=environment)

    def now_ms(self) -> int:
        return time.time_ns() // 1_000_000 + self.shift_s * 1000

    def set_day(self, day: float) -> None:
        """Sets the clock of all daemons to the start of `day`, plus the real time since this fleet was made."""
        self.shift_s = round((day - YEAR_DAYS) * DAY_MS / 1000)
        with self.clock.open("r+b") as file:
            file.write(struct.pack("q", self.shift_s))

    def create(self, *real_sensors: Daemon) -> None:
        """Creates the channel on the running admin, and grants `send` to all sensors. The real ones join with carry=false."""
        self.address = call(self.admin, "channel.create", name=CHANNEL, type="log", keep_ms=YEAR_DAYS * DAY_MS)["address"]
        for did in (*self.ids, *(call(sensor, "system.info")["identity"] for sensor in real_sensors)):
            call(self.admin, "channel.grant", channel=CHANNEL, id=did, role="send")
        call(self.admin, "channel.export", channel=CHANNEL, to=str(self.control))
        for sensor in real_sensors:
            call(sensor, "channel.join", address=self.address, name=CHANNEL, carry=False)
            call(sensor, "channel.import", **{"from": str(self.control)})

    def write(self, readings: Iterable[tuple[int, int]], name: str = "readings.car") -> pathlib.Path:
        """Writes one node for each (sensor, time in ms) to a file. The admin must import all files, in their order."""
        lines = "".join(f"{sensor} {time_ms} {json.dumps(reading(sensor, time_ms))}\n" for sensor, time_ms in readings)
        subprocess.run([PROGRAM, "send", self.control, self.folder / "heads.car", self.folder / name], input=lines, text=True, check=True)
        return self.folder / name

    def take(self, file: pathlib.Path) -> int:
        """Imports a file on the admin, which must accept all of it. Returns the number of readings."""
        done = call(self.admin, "channel.import", **{"from": str(file)})
        require(done["taken"] == done["nodes"], f"the admin did not accept all generated nodes: {done}")
        return done["taken"]

    def daily(self, days: Iterable[int]) -> list[tuple[int, int]]:
        """The readings of these days in order of time. They are spread evenly from 02:00 to 22:00 of each day."""
        return [
            (sensor, self.start_ms + day * DAY_MS + 2 * HOUR_MS + sensor * 20 * HOUR_MS // self.count)
            for day in days
            for sensor in range(self.count - (YEAR_DAYS - SILENT_DAYS <= day < YEAR_DAYS))
        ]

    def run(self, first_day: int, end_day: int) -> int:
        """Moves the clock to `end_day`, and imports the readings from `first_day` until then. Returns their number."""
        self.set_day(end_day)
        readings = self.daily(range(first_day, end_day))
        return sum(self.take(self.write(readings[at : at + READINGS_PER_FILE])) for at in range(0, len(readings), READINGS_PER_FILE))

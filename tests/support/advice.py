"""Follows the advice of `doctor` and of errors, as an operator would."""

import re
import shlex

import damage
from daemon import wait_until

# A command ends with its sentence.
COMMAND = re.compile(r"(?<=: )ptwopctl (.+?)(?:\.(?: |$)|$)")


def commands(text):
    """The arguments of each command that the text tells its reader to run."""
    return [shlex.split(part) for found in COMMAND.findall(text) for part in found.split(" && ptwopctl ")]


def problem(daemon, kind):
    """Waits for a problem of this kind, and returns it."""

    def find():
        return next((one for one in (damage.health(daemon) or {"problems": []})["problems"] if one["kind"] == kind), None)

    return wait_until(find, interval_s=0.1)


def note(daemon, words):
    """Waits for a note with these words, and returns it."""

    def find():
        return next((one for one in daemon.call("system.health")["findings"] if one["verdict"] == "note" and words in one["message"]), None)

    return wait_until(find, interval_s=0.1)


def run(daemon, arguments, **placeholders):
    """Runs one of `commands`, with values for its placeholders such as FILE."""
    done = daemon.ctl(*(placeholders.get(word, word) for word in arguments))
    assert done.returncode == 0, (arguments, done.stdout, done.stderr)
    return done


def wait_until_ended(daemon, kind):
    wait_until(lambda: kind not in damage.problems(daemon), interval_s=0.1)

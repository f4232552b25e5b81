"""Settings for Django's own tests: on the daemon at $PTWOP_SOCKET if that is set, and otherwise on SQLite."""

import os

DATABASES = {
    alias: {"ENGINE": "ptwop.django", "NAME": alias} if os.environ.get("PTWOP_SOCKET") else {"ENGINE": "django.db.backends.sqlite3"}
    for alias in ("default", "other")
}
TEST_RUNNER = "django_runner.Runner"
SECRET_KEY = "compat"
PASSWORD_HASHERS = ["django.contrib.auth.hashers.MD5PasswordHasher"]  # Fast.
# The tests assume these two.
DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
USE_TZ = False

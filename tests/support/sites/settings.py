"""A Django site for `live cache_backends` and `live django`. SITE_OPTIONS and SITE_TEST hold the database's OPTIONS and TEST as JSON."""

import json
import os

SECRET_KEY = os.environ.get("SITE_SECRET", "shared")
SECRET_KEY_FALLBACKS = os.environ.get("SITE_OLD_SECRETS", "").split()
ALLOWED_HOSTS = ["*"]
ROOT_URLCONF = "urls"
STATIC_URL = "static/"
TIME_ZONE = "Europe/Berlin"
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"
PASSWORD_HASHERS = ["django.contrib.auth.hashers.MD5PasswordHasher"]  # Fast.
INSTALLED_APPS = [*(f"django.contrib.{name}" for name in ("admin", "auth", "contenttypes", "sessions", "messages")), "shop"]
MIDDLEWARE = [
    "django.contrib.sessions.middleware.SessionMiddleware",
    "django.contrib.auth.middleware.AuthenticationMiddleware",
    "django.contrib.messages.middleware.MessageMiddleware",
]
TEMPLATES = [
    {
        "BACKEND": "django.template.backends.django.DjangoTemplates",
        "APP_DIRS": True,
        "OPTIONS": {
            "context_processors": [
                "django.template.context_processors.request",
                "django.contrib.auth.context_processors.auth",
                "django.contrib.messages.context_processors.messages",
            ]
        },
    }
]

DATABASES = {
    "default": {"ENGINE": "ptwop.django", "NAME": "shop", "OPTIONS": {"timeout": 60, **json.loads(os.environ.get("SITE_OPTIONS", "{}"))}}
}
DATABASES["default"]["TEST"] = json.loads(os.environ.get("SITE_TEST", "{}"))
CACHES = {
    name: {
        "BACKEND": "ptwop.django.cache.Cache",
        "LOCATION": os.environ.get("SITE_CACHE", "cache"),
        "KEY_PREFIX": prefix,
        "OPTIONS": {"timeout_s": 60, "MAX_ENTRIES": 1},
    }
    for name, prefix in (("default", ""), ("other", "other"))
}

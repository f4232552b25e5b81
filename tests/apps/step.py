"""Takes one step of an app, in that app's Python: `step.py APP RELEASE STEP DEVICE COUNT FILE`.

The database is the SQLite file FILE, or the channel `shop` if FILE is empty. Nothing else differs between the two.
"""

import argparse
import importlib
import json

from catalog import APPS

MIDDLEWARE = [
    "django.contrib.sessions.middleware.SessionMiddleware",
    "django.contrib.auth.middleware.AuthenticationMiddleware",
    "django.contrib.messages.middleware.MessageMiddleware",
]
SETTINGS = {
    "SECRET_KEY": "for tests only",
    "ALLOWED_HOSTS": ["testserver", "localhost"],
    "DEFAULT_AUTO_FIELD": "django.db.models.BigAutoField",
    "EMAIL_BACKEND": "django.core.mail.backends.locmem.EmailBackend",
    "PASSWORD_HASHERS": ["django.contrib.auth.hashers.MD5PasswordHasher"],  # For speed.
    "STATIC_URL": "/static/",
    "MEDIA_ROOT": "media",
    "TEMPLATES": [
        {
            "BACKEND": "django.template.backends.django.DjangoTemplates",
            "APP_DIRS": True,
            "OPTIONS": {"context_processors": ["django.template.context_processors.request"]},
        }
    ],
}


def set_up_django(app, file):
    import django
    from django.conf import settings

    database = {"ENGINE": "django.db.backends.sqlite3", "NAME": file} if file else {"ENGINE": "ptwop.django", "NAME": "shop"}
    installed = [f"django.contrib.{name}" for name in ("contenttypes", "auth", "sessions", "messages")] + app.django["INSTALLED_APPS"]
    combined = {"INSTALLED_APPS": installed, "MIDDLEWARE": MIDDLEWARE + app.django.get("MIDDLEWARE", [])}
    settings.configure(DATABASES={"default": database}, ROOT_URLCONF=f"drivers.{app.driver}", **SETTINGS | app.django | combined)
    django.setup()


def migrate_django(_):
    from django.core.management import call_command

    call_command("migrate", run_syncdb=True)


def main():
    parser = argparse.ArgumentParser()
    for name, kind in (("app", str), ("release", int), ("name", str), ("device", str), ("count", int), ("file", str)):
        parser.add_argument(name, type=kind)
    step = parser.parse_args()
    app = APPS[step.app]
    if app.django:
        set_up_django(app, step.file)
    else:
        from sqlalchemy.dialects import registry

        registry.register("sqlite.ptwop", "ptwop.sqlalchemy", "Dialect")  # Installing the client does this.
        step.url = f"sqlite:///{step.file}" if step.file else "sqlite+ptwop:///shop"
        step.migration_url = step.url if step.file else f"{step.url}?migration=true"
    functions = {"migrate": migrate_django} | vars(importlib.import_module(f"drivers.{app.driver}"))
    print(json.dumps(functions[step.name](step), indent=1, sort_keys=True))


if __name__ == "__main__":
    main()

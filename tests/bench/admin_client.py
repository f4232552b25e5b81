"""Requests the same pages of Django's admin on each database in turn. postgres.py starts it in a Python that has Django and psycopg.

It calls the WSGI application as a server does. Django's test client would never close a connection.
"""

import io
import json
import random
import statistics
import sys
import time
import urllib.parse
import wsgiref.util

from django.conf import settings
from django.contrib import admin
from django.core.management import call_command
from django.core.wsgi import get_wsgi_application
from django.db import connections
from django.test import Client
from django.urls import path
from psycopg.conninfo import conninfo_to_dict

APPS = ("admin", "auth", "contenttypes", "sessions", "messages")
MIDDLEWARE = (
    "django.middleware.security.SecurityMiddleware",
    "django.contrib.sessions.middleware.SessionMiddleware",
    "django.middleware.common.CommonMiddleware",
    "django.middleware.csrf.CsrfViewMiddleware",
    "django.contrib.auth.middleware.AuthenticationMiddleware",
    "django.contrib.messages.middleware.MessageMiddleware",
    "django.middleware.clickjacking.XFrameOptionsMiddleware",
)
CONTEXT_PROCESSORS = (
    "django.template.context_processors.request",
    "django.contrib.auth.context_processors.auth",
    "django.contrib.messages.context_processors.messages",
)
CONN_MAX_AGES = {"default": 0, "persistent": None}
CSRF_TOKEN = "t" * 32
LIST_PATH, LIST_ROWS = "/admin/auth/user/", 100

urlpatterns = []


class Router:
    """Sends every query to the database of the site whose turn it is."""

    alias = ""

    def db_for_read(self, model, **hints):
        return self.alias

    db_for_write = db_for_read


class Site:
    """The admin on one database, and a superuser who is logged in."""

    def __init__(self, application, alias, users):
        from django.contrib.auth.models import User

        Router.alias = self.alias = alias
        self.application, self.users, self.saves, self.last_names = application, users, 0, {}
        call_command("migrate", database=alias, verbosity=0)
        User.objects.bulk_create(User(username=f"user{n}", email=f"user{n}@example.org", password="!") for n in range(users - 1))
        self.keys = dict(User.objects.values_list("username", "pk"))
        browser = Client()
        browser.force_login(User.objects.create_superuser("admin"))
        self.cookies = f"sessionid={browser.session.session_key}; csrftoken={CSRF_TOKEN}"

    def request(self, method, page, body=b""):
        """Returns the status, the content and the seconds that the request took."""
        Router.alias, statuses = self.alias, []
        environ = {
            "REQUEST_METHOD": method,
            "PATH_INFO": page,
            "HTTP_COOKIE": self.cookies,
            "CONTENT_TYPE": "application/x-www-form-urlencoded",
            "CONTENT_LENGTH": str(len(body)),
            "wsgi.input": io.BytesIO(body),
        }
        wsgiref.util.setup_testing_defaults(environ)
        started = time.perf_counter()
        response = self.application(environ, lambda status, headers: statuses.append(status))
        content = b"".join(response)
        response.close()
        seconds = time.perf_counter() - started
        is_persistent = connections[self.alias].settings_dict["CONN_MAX_AGE"] is None
        assert (connections[self.alias].connection is not None) == is_persistent
        return statuses[0], content.decode(), seconds

    def list_users(self, _):
        status, content, seconds = self.request("GET", LIST_PATH)
        assert status == "200 OK" and f"{self.users} users" in content and content.count('"field-username"') == LIST_ROWS, content
        return seconds

    def save_user(self, name):
        self.saves += 1
        self.last_names[name] = f"Name {self.saves}"
        form = {
            "csrfmiddlewaretoken": CSRF_TOKEN,
            "username": name,
            "last_name": self.last_names[name],
            "email": f"{name}@example.org",
            "is_active": "on",
            "date_joined_0": "2025-01-01",
            "date_joined_1": "12:00:00",
            "_save": "Save",
        }
        status, content, seconds = self.request("POST", f"{LIST_PATH}{self.keys[name]}/change/", urllib.parse.urlencode(form).encode())
        assert status == "302 Found", content
        return seconds

    def check(self):
        from django.contrib.admin.models import LogEntry
        from django.contrib.auth.models import User

        Router.alias = self.alias
        assert dict(User.objects.exclude(last_name="").values_list("username", "last_name")) == self.last_names
        assert LogEntry.objects.count() == self.saves


def start(users, address, sockets):
    """Returns a site for each daemon, and then one for PostgreSQL."""
    ours = [{"ENGINE": "ptwop.django", "NAME": "bench", "OPTIONS": {"socket": one, "transaction_mode": "IMMEDIATE"}} for one in sockets]
    theirs = {"ENGINE": "django.db.backends.postgresql", "NAME": "postgres", "OPTIONS": conninfo_to_dict(address)}
    databases = {str(number): database for number, database in enumerate([*ours, theirs])}
    settings.configure(
        ALLOWED_HOSTS=["127.0.0.1"],
        DATABASES={"default": {}, **databases},
        DATABASE_ROUTERS=[Router()],
        INSTALLED_APPS=[f"django.contrib.{name}" for name in APPS],
        MIDDLEWARE=MIDDLEWARE,
        ROOT_URLCONF=__name__,
        SECRET_KEY="bench",
        STATIC_URL="/static/",
        TEMPLATES=[
            {
                "BACKEND": "django.template.backends.django.DjangoTemplates",
                "APP_DIRS": True,
                "OPTIONS": {"context_processors": CONTEXT_PROCESSORS},
            }
        ],
        TIME_ZONE="UTC",
    )
    application = get_wsgi_application()
    urlpatterns.append(path("admin/", admin.site.urls))
    connections.all()  # Loads the backends before `migrate` begins.
    sites = [Site(application, alias, users) for alias in databases]
    connections[sites[-1].alias].cursor().execute("VACUUM ANALYZE")
    return sites


def p50s_us(page, sites, count):
    """Requests `page` on all sites `count` times, each time in a new order. Returns each site's median."""
    times = {site: [] for site in sites}
    for name in random.choices(list(sites[0].keys), k=count):
        for site in random.sample(sites, len(sites)):
            times[site].append(page(site, name))
    return [statistics.median(its) * 1e6 for its in times.values()]


def main():
    users, rounds, lists, forms = map(int, sys.argv[1:5])
    sites = start(users, sys.argv[5], sys.argv[6:])
    found = {}
    for what, page, count in (("a list", Site.list_users, lists), ("a saved form", Site.save_user, forms)):
        for kind, max_age in CONN_MAX_AGES.items():
            for site in sites:
                connections[site.alias].close()
                connections[site.alias].settings_dict["CONN_MAX_AGE"] = max_age
            times = [p50s_us(page, sites, count) for _ in range(rounds)]
            found[f"{what}, {kind} connections"] = [statistics.median(its) for its in zip(*times)]
    for site in sites:
        site.check()
    connections.close_all()
    print(json.dumps(found))


if __name__ == "__main__":
    main()

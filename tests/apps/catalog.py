"""The apps, their pinned releases and settings, and the conflicts that their scenarios must list."""

import dataclasses

DJANGO, SQLALCHEMY, ALEMBIC = "django==5.2.20", "sqlalchemy==2.1.10", "alembic==1.20.1"
RECIPES = {
    "unique-field": {"whole_tables": ("shop_person",)},
    "non-atomic": {"whole_tables": ("shop_person",)},
    "combine-names": {"whole_tables": ("shop_person",)},
    "through-model": {},
    "move-data": {"whole_tables": ("crm_client",)},
    "unmanaged": {},
    "squash": {"stops_when_behind": True},
    "delete-rows": {"whole_tables": ("shop_line", "shop_order"), "stops_when_behind": True},
    "add-again": {},
}


@dataclasses.dataclass
class App:
    """A conflict is written as `kind table`, or `kind table.column` if it has a column, or `kind table.*` for a whole table."""

    driver: str  # A module in drivers/.
    releases: list  # pip's arguments for each release, oldest first. The first argument is the app.
    django: dict | None = None  # Its settings, or None if it uses SQLAlchemy.
    conflicts: tuple = ()  # After `work` on both devices.
    ended: tuple = ()  # Those that `finish` ends, because it writes the value again.
    collision: tuple = ()  # After `collide` on both devices.
    unconverted: tuple = ()  # Tables whose rows are listed as `unconverted` until the second device upgrades.
    hidden_in_upgrade: tuple = ()  # Those that stay, because their row was a hidden duplicate when its device upgraded.
    whole_tables: tuple = ()  # Listed because a migration that queries them lacked the old release's writes.
    stops_when_behind: bool = False  # The old release fails with `app_behind` once it has received the new one's migration.
    refusal: str = ""  # The daemon's error, if it refuses the upgrade.


APPS = {
    "wagtail": App(
        "wagtail_site",
        [("wagtail==6.3.8", DJANGO), ("wagtail==8.1.1", DJANGO)],
        {
            "INSTALLED_APPS": [
                *(f"wagtail.{name}" for name in ("contrib.redirects", "users", "documents", "images", "search", "admin")),
                "wagtail",
                "taggit",
                "django.contrib.staticfiles",
            ],
            "WAGTAIL_SITE_NAME": "Site",
            "WAGTAILADMIN_BASE_URL": "http://localhost",
        },
        collision=("unique wagtailcore_page",),
    ),
    "allauth": App(
        "allauth_accounts",
        [("django-allauth==0.61.1", DJANGO, "--no-binary=django-allauth"), ("django-allauth==65.23.4", DJANGO)],
        {
            "INSTALLED_APPS": ["allauth", "allauth.account"],
            "MIDDLEWARE": ["allauth.account.middleware.AccountMiddleware"],
            "AUTHENTICATION_BACKENDS": ["allauth.account.auth_backends.AuthenticationBackend"],
        },
        conflicts=(
            "unique account_emailaddress",  # Both add one address. It has columns outside UNIQUE, so it is not merged.
            "value auth_user.last_login",  # One user logs in on both.
        ),
        unconverted=("account_emailaddress", "auth_user"),
        hidden_in_upgrade=("unconverted account_emailaddress.email",),
    ),
    "taggit": App("taggit_notes", [("django-taggit==6.1.0", DJANGO)], {"INSTALLED_APPS": ["taggit", "drivers.notes"]}),
    "reversion": App(
        "reversion_pages",
        [("django-reversion==6.6.0", DJANGO)],
        {"INSTALLED_APPS": ["django.contrib.admin", "django.contrib.sites", "django.contrib.flatpages", "reversion"], "SITE_ID": 1},
    ),
    "oauth-toolkit": App(
        "oauth_tokens",
        [("django-oauth-toolkit==2.4.0", DJANGO), ("django-oauth-toolkit==3.4.2", DJANGO)],
        {"INSTALLED_APPS": ["oauth2_provider"]},
        # Both revoke one token, at different times.
        conflicts=("value oauth2_provider_refreshtoken.revoked", "value oauth2_provider_refreshtoken.updated"),
        collision=("unique oauth2_provider_accesstoken", "foreign_key oauth2_provider_refreshtoken"),
        whole_tables=("oauth2_provider_accesstoken", "oauth2_provider_refreshtoken"),
    ),
    "celery-beat": App(
        "celery_beat_tasks",
        [("django-celery-beat==2.9.0", DJANGO)],
        {"INSTALLED_APPS": ["django_celery_beat"]},
        conflicts=(
            "value django_celery_beat_periodictask.date_changed",  # Both save one task, at different times.
            "value django_celery_beat_periodictasks.last_update",  # One row holds the time of the last change to any task.
        ),
        ended=("value django_celery_beat_periodictasks.last_update",),
        collision=("unique django_celery_beat_periodictask",),
    ),
    "optuna": App(
        "optuna_studies",
        [
            ("optuna==2.10.1", "sqlalchemy==1.4.54", "alembic==1.14.0", "numpy==1.26.4", "--no-binary=pyperclip"),
            ("optuna==5.1.0", SQLALCHEMY, ALEMBIC),
        ],
        # Both create one study. It is merged, but its direction has a column outside UNIQUE.
        conflicts=("unique study_directions",),
        unconverted=("trial_params", "trial_values"),
        whole_tables=("trial_params", "trial_values"),
    ),
    "mlflow": App(
        "mlflow_runs",
        [("mlflow-skinny==3.8.1", "sqlalchemy==2.0.44", ALEMBIC), ("mlflow-skinny==3.19.0", SQLALCHEMY, ALEMBIC)],
        collision=("value model_versions.source",),
        refusal="cannot change the primary key of model_versions while it has rows",
    ),
    **{f"recipe-{name}": App("recipes", [(DJANGO,)] * 3, {"INSTALLED_APPS": []}, **more) for name, more in RECIPES.items()},
}

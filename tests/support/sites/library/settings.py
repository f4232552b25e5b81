"""A project for `live django` with large rows and virtual tables."""

INSTALLED_APPS = ["library"]
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"
DATABASES = {"default": {"ENGINE": "ptwop.django", "NAME": "shop", "OPTIONS": {"timeout": 60}}}

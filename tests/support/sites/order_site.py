"""A shop whose requests mix queries, single statements and atomic() blocks. Each write names its request."""

from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.db import transaction
from django.http import HttpResponse
from django.urls import path
from django.utils import timezone

settings.ROOT_URLCONF = __name__
settings.LOGGING = {"version": 1, "handlers": {"log": {"class": "logging.StreamHandler"}}, "root": {"handlers": ["log"]}}
settings.DATABASES["default"]["CONN_MAX_AGE"] = None
app = get_wsgi_application()

from shop.models import Customer, Order  # noqa: E402


def read(request, name):
    return HttpResponse(str(Order.objects.get(pk=1).total))


def insert(request, name):
    return HttpResponse(str(Customer.objects.create(name=name).pk))


@transaction.atomic
def order(request, name):
    """The first order's total counts the others."""
    first = Order.objects.get(pk=1)
    first.total += 1
    first.save()
    return HttpResponse(str(Order.objects.create(customer=Customer.objects.create(name=name), placed=timezone.now()).pk))


urlpatterns = [path(f"{view.__name__}/<name>", view) for view in (read, insert, order)]

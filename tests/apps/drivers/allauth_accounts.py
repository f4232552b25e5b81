"""django-allauth, through its views. Both devices log one user in, add the same address to her, and create the same group."""

import re

from allauth.account.models import EmailAddress
from django.contrib.auth import authenticate
from django.contrib.auth.models import Group, User
from django.core import mail
from django.test import Client
from django.urls import include, path

urlpatterns = [path("accounts/", include("allauth.urls"))]
PASSWORD = "correct horse battery"


def post(client, url, **form):
    response = client.post(url, form)
    assert response.status_code == 302, response.content.decode()


def confirm(client):
    post(client, re.search(r"/accounts/confirm-email/\S+", mail.outbox[-1].body)[0])


def sign_up(name):
    """The address has capitals, which the old release keeps and its successor's migration removes."""
    client = Client()
    post(client, "/accounts/signup/", username=name, email=f"{name.title()}@Example.org", password1=PASSWORD, password2=PASSWORD)
    confirm(client)


def log_in(name):
    client = Client()
    post(client, "/accounts/login/", login=name, password=PASSWORD)
    return client


def start(_):
    sign_up("ada")
    sign_up("bob")


def work(step):
    sign_up(step.device)
    ada = log_in("ada")
    post(ada, "/accounts/email/", action_add="", email=f"Ada@{step.device}.example.org")
    confirm(ada)
    ada.post("/accounts/email/", {"action_add": "", "email": "ada@both.example.org"})  # One database refuses the second.
    Group.objects.get_or_create(name="staff")[0].user_set.add(*User.objects.filter(username__in=["ada", step.device]))


def finish(_):
    client = log_in("desk")
    post(client, "/accounts/email/", action_add="", email="new@example.org")
    confirm(client)
    post(client, "/accounts/email/", action_primary="", email="new@example.org")
    post(client, "/accounts/email/", action_remove="", email="desk@example.org")
    post(client, "/accounts/password/change/", oldpassword=PASSWORD, password1=PASSWORD * 2, password2=PASSWORD * 2)


def show(_):
    return {
        user.username: {
            "email": user.email,
            "addresses": sorted(EmailAddress.objects.filter(user=user).values_list("email", "verified", "primary")),
            "groups": [group.name for group in user.groups.all()],
            "has the first password": authenticate(username=user.username, password=PASSWORD) == user,
        }
        for user in User.objects.all()
    }

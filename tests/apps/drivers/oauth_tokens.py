"""django-oauth-toolkit, through its endpoints. Both devices issue, refresh and revoke tokens, and revoke the same one."""

from django.contrib.auth.models import User
from django.http import HttpResponse
from django.test import Client
from django.urls import include, path
from oauth2_provider.models import AccessToken, Application, RefreshToken
from oauth2_provider.views import ProtectedResourceView


class Whoami(ProtectedResourceView):
    def get(self, request):
        return HttpResponse(request.resource_owner.username)


urlpatterns = [path("o/", include("oauth2_provider.urls")), path("whoami/", Whoami.as_view())]


def post(endpoint, client_id="shared", **form):
    response = Client().post(f"/o/{endpoint}/", {"client_id": client_id, **form})
    assert response.status_code == 200, response.content.decode()
    return response


def register(client_id):
    Application.objects.create(name=client_id, client_id=client_id, client_type="public", authorization_grant_type="password")


def issue(name, client_id="shared"):
    User.objects.create_user(name, password="secret")
    post("token", client_id, grant_type="password", username=name, password="secret")


def refresh(name, client_id="shared"):
    post("token", client_id, grant_type="refresh_token", refresh_token=RefreshToken.objects.get(user__username=name, revoked=None).token)


def start(_):
    register("shared")
    for name in ("ada", "thief", "old on desk", "old on laptop"):
        issue(name)


def work(step):
    register(step.device)
    issue(step.device, step.device)
    refresh(step.device, step.device)
    refresh(f"old on {step.device}")
    for stolen in RefreshToken.objects.filter(user__username="thief", revoked=None):
        post("revoke_token", token=stolen.token)


def collide(_):
    """A refresh token may be used once, which neither device can check."""
    refresh("ada")


def finish(_):
    refresh("desk", "desk")
    post("revoke_token", token=RefreshToken.objects.get(user__username="old on desk", revoked=None).token)


def show(_):
    def whoami(token):
        return Client().get("/whoami/", headers={"Authorization": f"Bearer {token.token}"}).content.decode()

    def has_access(token):
        """After a collision, `token.access_token` raises DoesNotExist for the hidden one."""
        return AccessToken.objects.filter(pk=token.access_token_id).exists()

    return {
        "applications": sorted(Application.objects.values_list("name", flat=True)),
        "access": sorted((one.application.name, one.scope, whoami(one)) for one in AccessToken.objects.all()),
        "refresh": sorted((one.user.username, bool(one.revoked), has_access(one)) for one in RefreshToken.objects.all()),
    }

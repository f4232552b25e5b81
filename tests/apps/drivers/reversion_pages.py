"""django-reversion, on Django's flat pages. Both devices revise one page, and add it to the same site."""

import contextlib

import reversion
from django.contrib.auth.models import User
from django.contrib.flatpages.models import FlatPage
from django.contrib.sites.models import Site
from reversion.models import Version

if not reversion.is_registered(FlatPage):
    reversion.register(FlatPage)


@contextlib.contextmanager
def revision(comment):
    with reversion.create_revision():
        reversion.set_user(User.objects.get(username="ada"))
        reversion.set_comment(comment)
        yield


def edit(url, comment, **values):
    with revision(comment):
        return FlatPage.objects.update_or_create(url=url, defaults=values)[0]


def start(_):
    User.objects.create_user("ada")
    for name in ("shared", "desk", "laptop"):
        edit(f"/{name}/", "created", title=name, content="first")


def work(step):
    edit(f"/{step.device}/", "second", content="second")
    edit(f"/{step.device}/", "third", content="third")
    edit(f"/{step.device}/draft/", "drafted", title=f"draft of {step.device}").delete()
    field = "title" if step.device == "desk" else "content"
    edit("/shared/", f"new {field}", **{field: f"by {step.device}"}).sites.add(Site.objects.get_current())


def finish(_):
    """Reverts an edit of the other device, and recovers the page that it deleted."""
    with revision("reverted"):
        Version.objects.get_for_object(FlatPage.objects.get(url="/desk/"))[1].revision.revert()
    next(one for one in Version.objects.get_deleted(FlatPage) if one.field_dict["url"] == "/desk/draft/").revision.revert()


def history(page):
    versions = Version.objects.get_for_object(page)
    if page.url == "/shared/":  # Versions that were saved apart have no order, and each lacks the other's edit.
        return sorted(one.revision.comment for one in versions)
    return [(one.revision.comment, one.revision.user.username, one.field_dict["content"]) for one in versions]


def show(_):
    return {
        "pages": [
            (page.url, page.title, page.content, [site.domain for site in page.sites.all()], history(page))
            for page in FlatPage.objects.all()
        ],
        "deleted": sorted(one.field_dict["title"] for one in Version.objects.get_deleted(FlatPage)),
    }

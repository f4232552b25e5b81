"""Wagtail. Each device adds pages under a parent of its own. Both create the same tag, and give a user the same group."""

from django.contrib.auth.models import Group, User
from django.core.files.base import ContentFile
from django.urls import include, path
from wagtail.contrib.redirects.models import Redirect
from wagtail.documents.models import Document
from wagtail.models import Collection, Locale, Page, PageLogEntry, Site, Workflow

urlpatterns = [
    path("admin/", include("wagtail.admin.urls")),
    path("documents/", include("wagtail.documents.urls")),
    path("", include("wagtail.urls")),
]


def ada():
    return User.objects.get(username="ada")


def publish(page):
    page.save_revision(user=ada(), log_action=True).publish(user=ada())


def add_page(parent, slug, title):
    publish(Page.objects.get(slug=parent).add_child(instance=Page(slug=slug, title=title, live=False, owner=ada())))


def add_document(title, *tags):
    document = Document.objects.create(title=title, file=ContentFile(b"text", name=f"{title}.txt"))
    document.tags.add(*tags)
    document.save()


def start(_):
    User.objects.create_superuser("ada")
    User.objects.create_user("bob")
    for name in ("desk", "laptop"):
        add_page("home", name, f"Section {name}")
    add_document("handbook", "old")


def work(step):
    add_page(step.device, f"{step.device}-news", f"Harvest news from {step.device}")
    add_page(step.device, f"{step.device}-plans", f"Plans of {step.device}")
    draft = Page.objects.get(slug=f"{step.device}-plans")
    draft.title = f"Harvest plans of {step.device}"
    draft.save_revision(user=ada(), log_action=True)
    draft.get_workflow().start(draft, ada())
    Redirect.add_redirect(f"/old-{step.device}", Page.objects.get(slug=f"{step.device}-news"))
    add_document(f"report-{step.device}", "harvest", "old", step.device)
    Document.objects.get(title="handbook").tags.add("harvest")
    Group.objects.get(name="Editors").user_set.add(User.objects.get(username="bob"))


def collide(step):
    """A page's path is that of its last sibling plus 1."""
    add_page("home", f"{step.device}-extra", "Extra")


def finish(_):
    """Approves the other device's draft, and moves and adds pages in its section."""
    state = Page.objects.get(slug="desk-plans").current_workflow_task_state
    state.task.specific.on_action(state, ada(), "approve")
    add_page("desk", "late", "Late harvest")
    Page.objects.get(slug="laptop-news").move(Page.objects.get(slug="desk"), "last-child", user=ada())
    Page.objects.get(slug="desk-news").unpublish(user=ada())


def describe(page):
    log = sorted(PageLogEntry.objects.filter(page=page).values_list("action", flat=True))
    return repr((page.url_path, page.title, str(page.status_string), page.numchild, page.revisions.count(), page.locale.language_code, log))


def show(_):
    return {
        "pages": [describe(page) for page in Page.objects.all()],
        "problems of the tree": [len(found) for found in Page.find_problems()],
        "found": sorted(page.title for page in Page.objects.search("harvest")),
        "documents": sorted((one.title, one.collection.name, sorted(one.tags.names())) for one in Document.objects.all()),
        "redirects": sorted((one.old_path, one.link) for one in Redirect.objects.all()),
        "groups": {
            group.name: (
                sorted(user.username for user in group.user_set.all()),
                sorted(one.codename for one in group.permissions.all()),
                sorted((one.page.slug, one.permission.codename) for one in group.page_permissions.all()),
                sorted((one.collection.name, one.permission.codename) for one in group.collection_permissions.all()),
            )
            for group in Group.objects.all()
        },
        "default rows": [sorted(map(str, model.objects.all())) for model in (Site, Locale, Collection, Workflow)],
    }

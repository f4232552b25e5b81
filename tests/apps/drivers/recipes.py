"""The recipes of Django's documentation on migrations, and two common ones. Each is a project with three releases.

A release installs only its own migrations, and uses the models that result from them. A migration is written as its
app, its operations and, optionally, other attributes of its class.
"""

import contextlib
import pathlib
import sys
import tempfile
import uuid

from django.core.management import call_command
from django.db import connection, migrations, models, transaction
from django.db.migrations.loader import MigrationLoader
from django.test import override_settings


def text(**options):
    return models.CharField(max_length=100, **options)


def create(model, options=None, **fields):
    return migrations.CreateModel(model, [("id", models.BigAutoField(primary_key=True)), *fields.items()], options)


def python(function):
    return migrations.RunPython(lambda apps, _: function(apps.get_model))


def add_note(model):
    """A release that has nothing to do with the recipe."""
    return [("shop", [migrations.AddField(model, "note", text(default=""))])]


class UniqueField:
    """Adds a unique field with a random default in three steps. A ticket keeps the value that its holder was shown."""

    def fill(model):
        for person in model("shop.Person").objects.all():
            person.uuid = uuid.uuid4()
            person.save(update_fields=["uuid"])

    releases = [
        [("shop", [create("Person", name=text()), create("Ticket", name=text(), code=text())])],
        [
            ("shop", [migrations.AddField("Person", "uuid", models.UUIDField(default=uuid.uuid4, null=True))]),
            ("shop", [python(fill)]),
            ("shop", [migrations.AlterField("Person", "uuid", models.UUIDField(default=uuid.uuid4, unique=True))]),
        ],
        add_note("Person"),
    ]

    def write(model, release, name):
        people = model("shop.Person").objects
        person = people.create(name=name, **{"uuid": uuid.uuid4()} if release else {})
        for holder in (person, people.get(name="start desk 0")) if release else ():
            model("shop.Ticket").objects.create(name=name, code=str(holder.uuid))

    def read(model):
        names = {str(person.uuid): person.name for person in model("shop.Person").objects.all()}
        return sorted(names.values()), sorted(f"{one.name}: {names.get(one.code)}" for one in model("shop.Ticket").objects.all())


class NonAtomic(UniqueField):
    """Fills the same field in batches, each in a transaction of its own."""

    def fill(model):
        missing = model("shop.Person").objects.filter(uuid__isnull=True)
        while missing.exists():
            with transaction.atomic():
                for person in missing[:2]:
                    person.uuid = uuid.uuid4()
                    person.save()

    releases = [
        UniqueField.releases[0],
        [("shop", [migrations.AddField("Person", "uuid", models.UUIDField(null=True))]), ("shop", [python(fill)], {"atomic": False})],
        [("shop", [migrations.AlterField("Person", "uuid", models.UUIDField(null=True, unique=True))])],
    ]


class CombineNames:
    """Computes a column from two others, and then removes those."""

    def combine(model):
        for person in model("shop.Person").objects.all():
            person.name = f"{person.first_name} {person.last_name}"
            person.save()

    releases = [
        [("shop", [create("Person", first_name=text(), last_name=text())])],
        [("shop", [migrations.AddField("Person", "name", text(default=""))]), ("shop", [python(combine)])],
        [("shop", [migrations.RemoveField("Person", "first_name"), migrations.RemoveField("Person", "last_name")])],
    ]

    def write(model, release, name):
        parts, whole = {"first_name": name, "last_name": "Smith"}, {"name": f"Dr {name} Smith"}
        model("shop.Person").objects.create(**[parts, parts | whole, whole][release])

    def read(model):
        return sorted(person.name for person in model("shop.Person").objects.all())


class ThroughModel:
    """Gives a ManyToManyField a through model by renaming its table, and adds a field to that model."""

    link = {name: models.ForeignKey(f"shop.{name}", models.DO_NOTHING) for name in ("author", "book")}
    releases = [
        [("shop", [create("Author", name=text()), create("Book", title=text(), authors=models.ManyToManyField("shop.Author"))])],
        [
            (
                "shop",
                [
                    migrations.SeparateDatabaseAndState(
                        [migrations.RunSQL("ALTER TABLE shop_book_authors RENAME TO shop_credit")],
                        [
                            create("Credit", **link),
                            migrations.AlterField("Book", "authors", models.ManyToManyField("shop.Author", through="shop.Credit")),
                        ],
                    ),
                    migrations.AddField("Credit", "is_primary", models.BooleanField(default=False)),
                ],
            )
        ],
        add_note("Credit"),
    ]

    def write(model, release, name):
        author = model("shop.Author").objects.create(name=name)
        for title in (name, "start desk 0"):
            book = model("shop.Book").objects.get_or_create(title=title)[0]
            book.authors.add(author, through_defaults={"is_primary": True} if release else None)

    def read(model):
        return sorted(f"{one.book.title}: {one.author.name}, {one.is_primary}" for one in model("shop.Credit").objects.all())


class MoveData:
    """Copies the rows of one app's model into another app's, and then deletes the old model."""

    def copy(model):
        client = model("crm.Client")
        client.objects.bulk_create(client(title=one.name) for one in model("shop.Customer").objects.all())

    releases = [
        [("shop", [create("Customer", name=text())])],
        [("crm", [create("Client", title=text())]), ("crm", [python(copy)])],
        [("shop", [migrations.DeleteModel("Customer")])],
    ]

    def write(model, release, name):
        if release:
            model("crm.Client").objects.create(title=name)
        else:
            model("shop.Customer").objects.create(name=name)

    def read(model):
        return sorted(one.title for one in model("crm.Client").objects.all())


class Unmanaged:
    """Makes an unmanaged model managed, and then changes its table."""

    releases = [
        [
            (
                "shop",
                [
                    migrations.RunSQL("CREATE TABLE shop_person(id integer PRIMARY KEY, name text NOT NULL)"),
                    create("Person", {"managed": False}, name=text()),
                ],
            )
        ],
        [("shop", [migrations.AlterModelOptions("Person", {})])],
        add_note("Person"),
    ]

    def write(model, release, name):
        model("shop.Person").objects.create(name=name, **{"note": "new"} if release == 2 else {})

    def read(model):
        return sorted(f"{one.name}: {one.note}" for one in model("shop.Person").objects.all())


class Squash:
    """Converts prices to cents, and later squashes that release. A device that skips it runs only the squashed migration."""

    def convert(model):
        model("shop.Item").objects.update(price=models.F("price") * 100)

    add, cents = migrations.AddField("Item", "note", text(default="")), python(convert)
    releases = [
        [("shop", [create("Item", name=text(), price=models.IntegerField())])],
        [("shop", [add]), ("shop", [cents])],
        [("shop", [add, cents], {"replaces": [("shop", "0100_step"), ("shop", "0101_step")]})],
    ]

    def write(model, release, name):
        model("shop.Item").objects.create(name=name, price=350 if release else 3)

    def read(model):
        return sorted(f"{one.name}: {one.price}" for one in model("shop.Item").objects.all())


class DeleteRows:
    """Deletes the drafts of the first release, with their lines. Later drafts must stay."""

    def purge(model):
        model("shop.Order").objects.filter(state="draft").delete()

    releases = [
        [("shop", [create("Order", name=text(), state=text()), create("Line", order=models.ForeignKey("shop.Order", models.CASCADE))])],
        [("shop", [python(purge)])],
        add_note("Order"),
    ]

    def write(model, release, name):
        for state in ("draft", "paid"):
            model("shop.Line").objects.create(order=model("shop.Order").objects.create(name=name, state=state))

    def read(model):
        orders = model("shop.Order").objects.all()
        return sorted(f"{one.name}: {one.state}, {one.line_set.count()}" for one in orders), model("shop.Line").objects.count()


class AddAgain:
    """Removes a field, and adds one with the same name. Its old values must not return."""

    releases = [
        [("shop", [create("Person", name=text(), status=text(default=""))])],
        [("shop", [migrations.RemoveField("Person", "status")])],
        [("shop", [migrations.AddField("Person", "status", text(default="unknown"))])],
    ]

    def write(model, release, name):
        model("shop.Person").objects.create(name=name, **[{"status": "old"}, {}, {"status": "new"}][release])

    def read(model):
        return sorted(f"{one.name}: {one.status}" for one in model("shop.Person").objects.all())


RECIPES = {
    "recipe-unique-field": UniqueField,
    "recipe-non-atomic": NonAtomic,
    "recipe-combine-names": CombineNames,
    "recipe-through-model": ThroughModel,
    "recipe-move-data": MoveData,
    "recipe-unmanaged": Unmanaged,
    "recipe-squash": Squash,
    "recipe-delete-rows": DeleteRows,
    "recipe-add-again": AddAgain,
}
MIGRATION = """
from django.db import migrations
from drivers.recipes import RECIPES
class Migration(migrations.Migration):
    dependencies, atomic, replaces = {dependencies!r}, {atomic}, {replaces!r}
    operations = RECIPES[{recipe!r}].releases[{release}][{index}][1]
"""


@contextlib.contextmanager
def installed(step):
    """Installs the apps `shop` and `crm` with the release's migrations. Yields a function that finds a model by its name."""
    with tempfile.TemporaryDirectory(dir=".") as name:
        folder, dependencies = pathlib.Path(name).resolve(), []
        for app in ("shop", "crm"):
            (folder / app / "migrations").mkdir(parents=True)
            for file in ("__init__.py", "models.py", "migrations/__init__.py"):
                (folder / app / file).touch()
        for release, listed in enumerate(RECIPES[step.app].releases[: step.release + 1]):
            for index, (app, _, *given) in enumerate(listed):
                attributes = {"atomic": True, "replaces": []} | dict(*given)
                dependencies = [one for one in dependencies if one not in attributes["replaces"]]
                source = MIGRATION.format(dependencies=dependencies, recipe=step.app, release=release, index=index, **attributes)
                (folder / app / f"migrations/{release:02}{index:02}_step.py").write_text(source)
                dependencies.append((app, f"{release:02}{index:02}_step"))
        sys.path.insert(0, str(folder))
        with override_settings(INSTALLED_APPS=["django.contrib.contenttypes", "django.contrib.auth", "shop", "crm"]):
            yield MigrationLoader(connection).project_state().apps.get_model


def migrate(step):
    with installed(step):
        call_command("migrate")


def work(step):
    with installed(step) as model:
        RECIPES[step.app].write(model, step.release, f"{step.name} {step.device} {step.count}")


start = work


def show(step):
    with installed(step) as model:
        return RECIPES[step.app].read(model)

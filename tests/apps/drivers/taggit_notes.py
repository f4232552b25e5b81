"""django-taggit. Both devices create the same tags, and put the same tag on the same note."""

from taggit.models import Tag

from drivers.notes.models import Note


def start(_):
    Note.objects.create(title="shared").tags.add("old", "stale")


def work(step):
    Note.objects.create(title=step.device).tags.add("fever", "urgent", "old", step.device)
    shared = Note.objects.get(title="shared")
    shared.tags.add("fever", f"seen on {step.device}")
    shared.tags.remove("stale")


def finish(_):
    Note.objects.get(title="shared").tags.remove("fever")
    Note.objects.get(title="desk").tags.set(["fever", "done"])
    Tag.objects.get(name="urgent").delete()


def show(_):
    return {
        "notes": {note.title: sorted(note.tags.names()) for note in Note.objects.all()},
        "tags": sorted((tag.slug, sorted(note.title for note in Note.objects.filter(tags=tag))) for tag in Tag.objects.all()),
        "counts": sorted((tag.name, tag.num_times) for tag in Note.tags.most_common()),
        "similar": sorted(note.title for note in Note.objects.get(title="shared").tags.similar_objects()),
    }

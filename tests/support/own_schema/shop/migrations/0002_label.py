from django.db import migrations, models
from django.db.models.functions import Upper


def backfill(apps, schema_editor):
    apps.get_model("shop", "Item").objects.update(label=Upper("title"))


class Migration(migrations.Migration):
    dependencies = (("shop", "0001_initial"),)
    operations = (
        migrations.RenameField("Item", "name", "title"),
        migrations.AddField("Item", "label", models.CharField(max_length=50, db_default="", blank=True)),
        migrations.RunPython(backfill),
    )

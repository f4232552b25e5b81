from django.db import migrations, models


def seed(apps, schema_editor):
    apps.get_model("shop", "Item").objects.create(name="bag", cents=10)


class Migration(migrations.Migration):
    operations = (
        migrations.CreateModel(
            "Item",
            [
                ("id", models.BigAutoField(auto_created=True, primary_key=True, serialize=False, verbose_name="ID")),
                ("name", models.CharField(max_length=50)),
                ("cents", models.IntegerField()),
                ("legacy", models.TextField(null=True, blank=True)),
            ],
        ),
        migrations.RunPython(seed),
    )

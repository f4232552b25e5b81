from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = (("shop", "0002_label"),)
    operations = (
        migrations.RemoveField("Item", "legacy"),
        migrations.AlterField("Item", "title", models.CharField(max_length=50, unique=True)),
        migrations.RenameModel("Item", "Product"),
    )

import os

from django.db import models

VERSION = int(os.environ["SHOP_VERSION"])


class Base(models.Model):
    if VERSION == 1:
        name = models.CharField(max_length=50)
    else:
        title = models.CharField(max_length=50, unique=VERSION == 3)
        label = models.CharField(max_length=50, db_default="", blank=True)
    cents = models.IntegerField()
    if VERSION < 3:
        legacy = models.TextField(null=True, blank=True)

    class Meta:
        abstract = True


if VERSION < 3:

    class Item(Base):
        pass

else:

    class Product(Base):
        pass

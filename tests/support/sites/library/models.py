from django.db import models


class Book(models.Model):
    text = models.TextField(default="")
    scan = models.BinaryField(default=b"")
    notes = models.JSONField(default=dict)
    sequel = models.ForeignKey("self", models.CASCADE, null=True, related_name="+")
    cites = models.ManyToManyField("self", symmetrical=False)

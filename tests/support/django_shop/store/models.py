"""The shop's tables. Most of their columns have another type in MySQL than in PostgreSQL."""

import uuid

from django.conf import settings
from django.db import models
from django.db.backends.base.base import BaseDatabaseWrapper


class TimestampField(models.DateTimeField):
    """MySQL's `timestamp`, which depends on the time zone. Django's own field is a `datetime`."""

    def db_type(self, connection: BaseDatabaseWrapper) -> str:
        return "timestamp(6)" if connection.vendor == "mysql" else super().db_type(connection)


class Product(models.Model):
    name = models.CharField(max_length=40, unique=True)
    code = models.UUIDField(default=uuid.uuid4, unique=True)
    price = models.DecimalField(max_digits=8, decimal_places=2)
    stock = models.PositiveIntegerField(default=0)


class Order(models.Model):
    id = models.UUIDField(primary_key=True, default=uuid.uuid4)
    customer = models.ForeignKey("auth.User", models.CASCADE)
    placed = TimestampField()
    is_paid = models.BooleanField(default=False)
    handling = models.DurationField()
    address = models.JSONField(null=True)
    if settings.RELEASE >= 2:
        token = models.UUIDField(default=uuid.uuid4)
        gift = models.ForeignKey(Product, models.SET_NULL, null=True)


class Line(models.Model):
    # The database deletes an order's lines, by a foreign key of the second migration.
    order = models.ForeignKey(Order, models.DO_NOTHING, db_constraint=False)
    product = models.ForeignKey(Product, models.PROTECT)
    pieces = models.PositiveSmallIntegerField()

"""What the shop does with its database. It is the same code for MySQL and PostgreSQL."""

import datetime
import json
import uuid
from collections.abc import Callable

from django.apps import apps
from django.conf import settings
from django.contrib.auth.models import Group, Permission, User
from django.core.management import call_command
from django.db import IntegrityError, transaction
from django.utils import timezone

from store.models import Line, Order, Product


def install() -> None:
    call_command("migrate", "auth", verbosity=0)
    call_command("migrate", "store", {1: "0002", 2: "0003"}[settings.RELEASE], verbosity=0)


def place_order(customer: User, days_ago: int) -> Order:
    order = Order.objects.create(customer=customer, placed=timezone.now() - datetime.timedelta(days=days_ago),
                                 is_paid=days_ago > 0, address={"town": "Tromsø 🙂", "floor": days_ago},
                                 handling=datetime.timedelta(days=days_ago, microseconds=1))
    for product in Product.objects.order_by("id")[:2]:
        Line.objects.create(order=order, product=product, pieces=2)
    return order


def history() -> None:
    """Ten customers have three orders each, in both halves of the year. One seeded product is gone."""
    Product.objects.get(name="sample").delete()
    for number in range(10):
        customer = User.objects.create_user(f"customer{number}")
        for days_ago in 0, 180, 360:
            place_order(customer, days_ago)
    Group.objects.create(name="staff").permissions.set(Permission.objects.filter(content_type__app_label="store"))


def trade(name: str) -> None:
    """Prints the numbers that the new rows get."""
    customer = User.objects.create_user(name)
    group = Group.objects.create(name=f"friends of {name}")
    customer.groups.add(group)
    product = Product.objects.create(name=f"cake for {name}", price="3.20")
    order = place_order(customer, 0)
    print(customer.id, group.id, product.id, sorted(order.line_set.values_list("id", flat=True)))


def cancel(name: str) -> None:
    """Django deletes the customer's orders, and the database their lines. Prints what is left."""
    User.objects.get(username=name).delete()
    print(User.objects.count(), Order.objects.count(), Line.objects.count())


def mistakes() -> None:
    """Fails unless a constraint refuses each of these rows."""
    order, product = Order.objects.earliest("placed"), Product.objects.earliest("id")
    order.gift_id = 10**6
    for row in (User(username="customer1"), Product(name="new", code=product.code, price=1), order,
                Line(order_id=uuid.uuid4(), product=product, pieces=1), Line(order=order, product_id=10**6, pieces=1)):
        try:
            with transaction.atomic():
                row.save()
        except IntegrityError:
            print("refused:", type(row).__name__)
        else:
            raise SystemExit(f"the database has taken {vars(row)}")


def rows(*left_out: str) -> None:
    """Prints all rows of all models, as Django reads them. left_out: names of fields."""
    for model in apps.get_models(include_auto_created=True):
        found = model.objects.values(*(field.attname for field in model._meta.fields if field.name not in left_out))
        print(*sorted(f"{model.__name__} {json.dumps(row, sort_keys=True, default=str)}" for row in found), sep="\n")


COMMANDS: dict[str, Callable[..., None]] = {
    command.__name__: command for command in (install, history, trade, cancel, mistakes, rows)}

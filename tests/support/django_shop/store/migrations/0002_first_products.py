"""Seeded rows, whose UUIDs differ in each database, and a foreign key that cascades."""

from django.apps.registry import Apps
from django.db import migrations


def add_products(apps: Apps, _: object) -> None:
    for name, price in ("tea", "4.50"), ("coffee", "7.00"), ("sample", "0.00"):
        apps.get_model("store", "Product").objects.create(name=name, price=price, stock=100)


class Migration(migrations.Migration):
    dependencies = [("store", "0001_initial")]
    operations = [
        migrations.RunSQL("ALTER TABLE store_line ADD CONSTRAINT line_of_order "
                          "FOREIGN KEY (order_id) REFERENCES store_order (id) ON DELETE CASCADE"),
        migrations.RunPython(add_products),
    ]

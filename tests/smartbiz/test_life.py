"""What happens to the API when PostgreSQL is not there, goes, comes back, or is of another time:
python3 test_life.py FOLDER-OF-PROGRAMS"""

from __future__ import annotations

import concurrent.futures
import os
import subprocess
import sys
import unittest

from rig import ROOT, Api, Postgres, Program, eventually

BIN = sys.argv.pop(1)


class LifeTest(unittest.TestCase):
    """What happens when PostgreSQL is not there, goes, comes back, or is of another time."""

    def setUp(self) -> None:
        self.postgres = Postgres()
        self.addCleanup(self.postgres.close)

    def test_it_waits_for_a_database_and_survives_its_restart(self) -> None:
        self.postgres.stop()
        api = Program(os.path.join(BIN, "smartbiz-api"), DATABASE_URL=self.postgres.url())
        self.addCleanup(api.close)
        reply = api.request("GET", "/articles")
        self.assertEqual((reply.status, reply.headers["Retry-After"]), (503, "1"))
        self.assertEqual(api.request("GET", "/health").status, 200)
        self.assertEqual(api.request("GET", "/ready").status, 503)
        self.postgres.start()
        eventually(api.ready, "the API to find its database")
        body = {"name": "a", "price_cents": 1, "stock": 5}
        self.assertEqual(api.request("POST", "/articles", body).status, 201)
        self.postgres.stop()
        for method, path in (("GET", "/articles/1"), ("POST", "/articles"), ("GET", "/articles")):
            reply = api.request(method, path, body if method == "POST" else None)
            self.assertEqual((reply.status, reply.headers["Retry-After"]), (503, "1"), reply)
        self.assertIn("smartbiz_database_up 0", api.request("GET", "/metrics").body.decode())
        self.postgres.start()
        eventually(api.ready, "the API to find its database again")
        self.assertEqual(api.request("GET", "/articles/1").json["stock"], 5)
        eventually(
            lambda: (
                "smartbiz_database_connections 10" in api.request("GET", "/metrics").body.decode()
            ),
            "all connections",
        )
        self.assertEqual(api.stop(), 0)

    def test_a_lost_schema_is_noticed_and_a_restore_ends_it(self) -> None:
        api = Api(BIN, self.postgres)
        self.addCleanup(api.close)
        api.call("POST", "/articles", {"name": "a", "price_cents": 1, "stock": 5}, status=201)
        self.postgres.sql("BEGIN; ALTER SCHEMA public RENAME TO lost; CREATE SCHEMA public; COMMIT")
        eventually(lambda: not api.ready(), "the API to notice without a request")
        for path in ("/ready", "/articles/1"):
            reply = api.request("GET", path)
            self.assertEqual(reply.status, 503)
            self.assertIn(b"has lost its tables", reply.body)
        self.assertEqual(api.request("GET", "/health").status, 200)
        # The dump that comes back is from before migration 4.
        self.postgres.sql("DROP TABLE lost.moved_in; "
                          "DELETE FROM lost.schema_migrations WHERE number = 4; "
                          "BEGIN; DROP SCHEMA public; ALTER SCHEMA lost RENAME TO public; COMMIT")
        eventually(api.ready, "the API to find its tables again")
        self.assertEqual(api.request("GET", "/articles/1").json["stock"], 5)
        self.postgres.sql("SELECT FROM moved_in")
        # The first request for a customer fails when its statement is prepared.
        self.postgres.sql("ALTER TABLE customers RENAME TO lost")
        self.assertIn(b"has lost its tables", api.request("GET", "/customers/1").body)
        self.postgres.sql("ALTER TABLE lost RENAME TO customers")
        eventually(api.ready, "the API to find its customers again")
        self.postgres.sql("DROP TABLE articles CASCADE")
        self.assertEqual(api.request("GET", "/articles/1").status, 503)
        self.assertFalse(api.ready())

    def test_orders_do_not_get_slower_with_each_one(self) -> None:
        """Plans are kept while the tables grow for which they were made when these were empty."""
        api = Api(BIN, self.postgres)
        self.addCleanup(api.close)
        article = api.call(
            "POST",
            "/articles",
            {"sku": "S", "name": "n", "price_cents": 1, "stock": 1000},
            status=201,
        ).json
        customer = api.call(
            "POST", "/customers", {"name": "n", "email": "n@example.com"}, status=201
        ).json
        self.postgres.sql("VACUUM ANALYZE")
        orders = 200
        for _ in range(orders):
            reply = api.request(
                "POST",
                "/orders",
                {
                    "customer_id": customer["id"],
                    "lines": [{"article_id": article["id"], "quantity": 1}],
                },
            )
            self.assertEqual(reply.status, 201, reply)
        self.assertEqual(api.stop(), 0)  # its connections tell their counts when they end
        counted = dict(
            self.postgres.sql("SELECT relname, coalesce(seq_tup_read, 0) FROM pg_stat_user_tables")
        )
        del counted["schema_migrations"]  # which the API reads every two seconds, not for an order
        self.assertEqual(self.postgres.sql("SELECT count(*) FROM orders"), [[str(orders)]])
        for table, read in counted.items():
            self.assertLess(int(read), orders, f"rows of {table} read to find one: {counted}")

    def test_a_newer_database_is_left_alone(self) -> None:
        api = Api(BIN, self.postgres)
        self.assertEqual(api.stop(), 0)
        api.close()
        self.postgres.sql(
            "INSERT INTO schema_migrations (number, name) VALUES (9999, '9999_future.sql')"
        )
        done = subprocess.run(
            [os.path.join(BIN, "smartbiz-api")],
            capture_output=True,
            text=True,
            timeout=60,
            env={**os.environ, "PORT": "0", "DATABASE_URL": self.postgres.url()},
            check=False,
        )
        self.assertEqual(done.returncode, 1)
        self.assertIn("migration 9999", done.stderr)

    def test_the_first_schema_opens_with_all_that_it_has(self) -> None:
        migrations = os.path.join(ROOT, "workloads/smartbiz-api/migrations")
        with open(os.path.join(migrations, "0001_initial.sql"), encoding="utf-8") as file:
            self.postgres.sql(
                file.read()
                + """
                CREATE TABLE schema_migrations (number integer PRIMARY KEY, name text NOT NULL,
                                                applied_at timestamptz NOT NULL DEFAULT now());
                INSERT INTO schema_migrations (number, name) VALUES (1, '0001_initial.sql');
                INSERT INTO articles (sku, name, price_cents, currency, stock) VALUES
                    ('1', 'Birne', 5, 'EUR', 3), ('2', 'Äpfel', 5, 'EUR', 3),
                    ('3', 'Schraube 10', 5, 'EUR', 3),
                    ('4', 'Schraube 2', 5, 'EUR', 3), ('5', 'zuletzt', 5, 'EUR', 3);
                INSERT INTO customers (name, email)
                    VALUES ('Özil', 'o@example.com'), ('Paul', 'p@example.com');"""
            )
        api = Api(BIN, self.postgres)
        self.addCleanup(api.close)
        names = [
            article["name"]
            for article in api.call("GET", "/articles?sort=name", status=200).json["items"]
        ]
        self.assertEqual(names, ["Äpfel", "Birne", "Schraube 2", "Schraube 10", "zuletzt"])
        names = [
            customer["name"]
            for customer in api.call("GET", "/customers?sort=-name", status=200).json["items"]
        ]
        self.assertEqual(names, ["Paul", "Özil"])
        # Sorted by another ICU, as before an upgrade of the system.
        self.postgres.sql(
            "UPDATE pg_collation SET collversion = '1' WHERE collname = 'people'", user="postgres"
        )
        again = Api(BIN, self.postgres)
        self.addCleanup(again.close)
        self.assertEqual(
            self.postgres.sql(
                "SELECT collversion = '1' FROM pg_collation WHERE collname = 'people'"
            ),
            [["f"]],
        )

    def test_a_day_is_the_shops(self) -> None:
        order = {"customer_id": 1, "article_id": 1, "quantity": 1}
        for zone, browser, today in (
            ("Pacific/Kiritimati", "", 14),
            ("", "Pacific/Kiritimati", 14),
            ("Pacific/Pago_Pago", "Asia/Tokyo", -11),
        ):
            api = Api(BIN, self.postgres, TIME_ZONE=zone, TZ="")
            self.addCleanup(api.close)
            if api.call("GET", "/articles/1").status == 404:
                api.call(
                    "POST", "/articles", {"name": "n", "price_cents": 1, "stock": 9}, status=201
                )
                api.call("POST", "/customers", {"name": "n", "email": "n@example.com"}, status=201)
                api.call("POST", "/orders", order, status=201)
                self.postgres.sql(
                    "UPDATE orders SET created_at = date_trunc('day', now()) - interval '13 hours'"
                )
            days = api.call("GET", f"/dashboard?time_zone={browser}", status=200).json["days"]
            expected = self.postgres.sql(
                f"SELECT (created_at + interval '{today} hours')::date FROM orders"
            )[0][0]
            self.assertEqual(
                [day["day"] for day in days if day["orders"]], [expected], zone or browser
            )
            self.assertEqual(
                api.call("GET", "/dashboard?time_zone=No/Where").status, 400 if zone == "" else 200
            )
            self.assertEqual(api.stop(), 0)
        done = subprocess.run(
            [os.path.join(BIN, "smartbiz-api")],
            capture_output=True,
            text=True,
            timeout=60,
            env={**os.environ, "PORT": "0", "TIME_ZONE": "Berlin"},
            check=False,
        )
        self.assertEqual((done.returncode, "TIME_ZONE" in done.stderr), (2, True), done.stderr)

    def test_two_that_start_at_once_migrate_once(self) -> None:
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            apis = list(pool.map(lambda _: Api(BIN, self.postgres), range(3)))
        for api in apis:
            self.addCleanup(api.close)
        self.assertEqual(
            self.postgres.sql("SELECT count(*) - max(number) FROM schema_migrations"), [["0"]]
        )


if __name__ == "__main__":
    unittest.main(verbosity=1)

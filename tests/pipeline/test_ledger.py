"""The ledger of docs/design/pipeline.md, on a real PostgreSQL."""

import functools
import json
import sys
from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path

from broker import eventually
from case import Case, order, run
from proxy import Proxy

sys.path.append(str(Path(__file__).resolve().parents[1] / "smartbiz"))
from rig import Postgres

REPEAT = "skipped: the ledger has its outcome already"
IDLE = {"INTERVAL_MIN": 3600, "INTERVAL_MAX": 3600}


def with_database(test: Callable[[Case, Postgres], None]) -> Callable[[Case], None]:
    @functools.wraps(test)
    def wrapped(case: Case) -> None:
        database = Postgres()
        try:
            test(case, database)
        finally:
            database.close()

    return wrapped


def new_order(order_id: str) -> dict:
    return order(order_id, created_at=datetime.now(UTC).isoformat())


def count(database: Postgres, condition: str) -> int:
    return int(database.sql(f"SELECT count(*) FROM order_ledger WHERE {condition}")[0][0])


@with_database
def an_order_that_comes_again_keeps_its_first_outcome(case, database):
    fulfillment = case.start("fulfillment-service", DATABASE_URL=database.url())
    case.see("shipments")
    declined, paid = new_order("declined"), new_order("paid")
    payment = case.start("payment-service", SUCCESS_RATE=0)
    case.publish(declined)
    fulfillment.wait_logged("skipped: the payment failed")
    assert payment.stop() == 0
    case.start("payment-service", SUCCESS_RATE=1)
    for message in (declined, paid, paid):
        case.publish(message)
    first, second = case.get("seen")[1], case.get("seen")[1]
    assert first == second
    assert json.loads(first)["order_id"] == "paid"
    fulfillment.wait_logged(REPEAT, order_id="paid")
    assert [line["order_id"] for line in fulfillment.logged("shipment created")] == ["paid"]
    assert database.sql("SELECT order_id, deliveries, tracking_number IS NULL FROM order_ledger "
                        "ORDER BY 1") == [["declined", "2", "t"], ["paid", "2", "f"]]


@with_database
def a_broker_that_has_lost_orders_gets_them_again(case, database):
    """There are more of them than one page of the ledger has."""
    making = case.start("order-generator", wait=False, DATABASE_URL=database.url(),
                        INTERVAL_MAX=0, INTERVAL_MIN=0, ORDER_COUNT=250)
    assert making.process.wait(120) == 0
    database.sql("UPDATE order_ledger SET finished_at = now() WHERE position <= 20")
    case.channel().queue_purge("payment_processor_queue")
    proxy = Proxy(case.broker.port)
    try:
        case.start("order-generator", DATABASE_URL=database.url(), RABBITMQ_PORT=proxy.port,
                   RABBITMQ_RETRY_DELAY=0.1, **IDLE)
        case.wait_count("payment_processor_queue", 230)
        case.channel().queue_purge("payment_processor_queue")
        proxy.heal(reset=True)
        case.start("payment-service", PREFETCH=50)
        case.start("fulfillment-service", DATABASE_URL=database.url())
        eventually(lambda: count(database, "finished_at IS NULL") == 0, "all outcomes", 120)
        assert count(database, "body IS NULL") == 230
    finally:
        proxy.close()


@with_database
def an_order_that_is_older_than_the_ledger_is_not_shipped(case, database):
    fulfillment = case.start("fulfillment-service", DATABASE_URL=database.url(), LEDGER_DAYS=2)
    case.start("payment-service", SUCCESS_RATE=1)
    old = order("old", created_at="2020-01-01T00:00:00Z")
    database.sql("INSERT INTO order_ledger (order_id, body, finished_at) VALUES "
                 "('expired', NULL, now() - interval '3 days'), "
                 "('recent', NULL, now() - interval '1 day'), ('waited', '{}', NULL)")
    case.publish(old)
    assert "LEDGER_DAYS" in case.get("dead_letter_queue")[0].headers["x-dead-letter-reason"]
    case.publish({**old, "order_id": "waited"})
    fulfillment.wait_logged("shipment created", order_id="waited")
    assert database.sql("SELECT order_id FROM order_ledger ORDER BY 1") == [["recent"], ["waited"]]


@with_database
def nothing_is_published_or_shipped_without_the_database(case, database):
    def await_reason(service, words):
        eventually(lambda: words in service.get("/ready")[1], f"{service.name} to say {words}")

    fulfillment = case.start("fulfillment-service", DATABASE_URL=database.url())
    case.start("payment-service", SUCCESS_RATE=1)
    database.stop()
    case.see("orders")
    generator, stopped = (case.start("order-generator", wait=False, DATABASE_URL=database.url(),
                                     INTERVAL_MIN=0, INTERVAL_MAX=0, ORDER_COUNT=1) for _ in "ab")
    case.publish(new_order("early"))
    for service in (generator, stopped, fulfillment):
        await_reason(service, "no connection to the ledger")
    assert stopped.stop() == 0
    assert case.count("seen") == 1
    assert not fulfillment.logged("shipment created")
    database.start()
    eventually(lambda: count(database, "tracking_number IS NOT NULL") == 2, "both shipments")

    database.sql("ALTER TABLE order_ledger RENAME TO aside")
    case.publish(new_order("late"))
    await_reason(fulfillment, "cannot be written")
    database.sql("ALTER TABLE aside RENAME TO order_ledger")
    fulfillment.wait_logged("shipment created", order_id="late")
    fulfillment.wait_ready()


if __name__ == "__main__":
    run(
        an_order_that_comes_again_keeps_its_first_outcome,
        a_broker_that_has_lost_orders_gets_them_again,
        an_order_that_is_older_than_the_ledger_is_not_shipped,
        nothing_is_published_or_shipped_without_the_database,
    )

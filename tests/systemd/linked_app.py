"""The app of test_links.py. A POST stores its body in PostgreSQL, Redis and RabbitMQ, and answers
with what each of them holds."""

import ctypes
import http.server
import json
import os
import tempfile
import urllib.request

import pika
import psycopg2
import redis

SYS_OPENAT2 = 437  # on every architecture
AT_FDCWD = -100
OPEN_HOW_BYTES = 24


def store_in_postgres(note):
    with psycopg2.connect(os.environ["DATABASE_URL"]) as connection, connection.cursor() as cursor:
        cursor.execute("CREATE TABLE IF NOT EXISTS notes (id serial, note text)")
        cursor.execute("INSERT INTO notes (note) VALUES (%s)", [note])
        cursor.execute("SELECT note FROM notes ORDER BY id")
        return [row[0] for row in cursor]


def store_in_redis(note):
    with redis.from_url(os.environ["REDIS_URL"], decode_responses=True) as server:
        server.rpush("notes", note)
        return server.lrange("notes", 0, -1)


def store_in_rabbitmq(note):
    with pika.BlockingConnection(pika.URLParameters(os.environ["AMQP_URL"])) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        channel.queue_declare("notes", durable=True)
        channel.basic_publish("", "notes", note)
        # Nothing is acknowledged, so the messages return to the queue.
        return [body.decode() for body in iter(lambda: channel.basic_get("notes")[2], None)]


def store(note):
    return {"postgres": store_in_postgres(note), "redis": store_in_redis(note),
            "rabbitmq": store_in_rabbitmq(note)}


def forward_to_shop(note):
    with urllib.request.urlopen(os.environ["SHOP_URL"] + "/notes", note.encode()) as answer:
        return json.load(answer)


def log_in_to_rabbitmq(url):
    try:
        pika.BlockingConnection(pika.URLParameters(url)).close()
    except pika.exceptions.ProbableAuthenticationError:
        return "refused"
    return "accepted"


def make_shared_folder(name):
    """Options of agentd.service can deny these two calls to every app."""
    with tempfile.TemporaryDirectory() as parent:
        path = f"{parent}/{name}".encode()
        os.mkdir(path, 0o2775)
        descriptor = ctypes.CDLL(None, use_errno=True).syscall(
            SYS_OPENAT2, AT_FDCWD, path, bytes(OPEN_HOW_BYTES), ctypes.c_size_t(OPEN_HOW_BYTES))
        if descriptor < 0:
            raise OSError(ctypes.get_errno(), "openat2")
        os.close(descriptor)
    return "made"


ACTIONS = {"/notes": store, "/shop": forward_to_shop, "/variable": os.environ.get,
           "/login": log_in_to_rabbitmq, "/folder": make_shared_folder}


class Handler(http.server.BaseHTTPRequestHandler):
    def answer(self, value):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps(value).encode())

    def do_GET(self):
        self.answer("up")

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.answer(ACTIONS[self.path](body.decode()))


http.server.ThreadingHTTPServer(("", int(os.environ["PORT"])), Handler).serve_forever()

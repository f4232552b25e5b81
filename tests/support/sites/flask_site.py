import os
import uuid

from flask import Flask
from flask_caching import Cache

app = Flask(__name__)
app.secret_key = "shared"
cache = Cache(
    app, config={"CACHE_TYPE": "ptwop.flask_caching.Cache", "CACHE_OPTIONS": {"channel": os.environ["SITE_CACHE"], "timeout_s": 60}}
)
cache.get("count")  # With `gunicorn --preload`, the workers inherit this connection.


@app.route("/page/<int:repeat>")
@cache.cached(timeout=600)
def page(repeat):
    return uuid.uuid4().hex * repeat


@app.route("/count")
def count():
    return str(cache.cache.inc("count"))

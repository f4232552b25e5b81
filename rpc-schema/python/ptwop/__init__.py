"""PtwopDB for Python: `ptwop.Client().kv.put("notes", "greeting", "hello")`."""

from ptwop import errors
from ptwop.author import Author, Record
from ptwop.changes import Change
from ptwop.client import AsyncClient, Client
from ptwop.errors import Error
from ptwop.values import Link, Value
from ptwop.wire import Disconnected

__all__ = ["AsyncClient", "Author", "Change", "Client", "Disconnected", "Error", "Link", "Record", "Value", "errors"]

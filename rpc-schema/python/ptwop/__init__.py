"""PtwopDB for Python: `ptwop.Client().kv.put("notes", "greeting", "hello")`."""
from ptwop import errors
from ptwop.changes import Change
from ptwop.client import AsyncClient, Client
from ptwop.errors import Error
from ptwop.values import Link, Value
from ptwop.wire import Disconnected

__all__ = ["AsyncClient", "Change", "Client", "Disconnected", "Error", "Link", "Value", "errors"]

"""Keeps the names that released programs import from here. New programs use `ptwop.dbapi.Cursor`."""

from ptwop.cursor_core import BATCH_CHARACTERS, BATCH_MAX, BaseCursor, CursorConnection, CursorCore, T, batches
from ptwop.dbapi import Cursor

__all__ = ["BATCH_CHARACTERS", "BATCH_MAX", "BaseCursor", "Cursor", "CursorConnection", "CursorCore", "T", "batches"]

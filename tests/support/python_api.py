"""Prints the public interface of the `ptwop` package on PYTHONPATH, one fact per line.

A compatible change only adds lines. For example, a parameter has a line for each type
that it accepts, while a result has one line for its whole type.
"""

import importlib
import importlib.util
import inspect
import re
import types
import typing

import ptwop

MODULES = ("author", "cache", "client", "dbapi", "errors", "methods", "values", "wire")
# These stay importable, but their members are not public.
INTERNAL = ("Http", "Position", "Socket", "Wire")


def type_name(kind):
    """Omits the modules, so that a class may move."""
    return re.sub(r"\b(\w+\.)+", "", inspect.formatannotation(kind))


def function_facts(name, function):
    hints = typing.get_type_hints(function, localns=vars(ptwop.dbapi) | vars(ptwop))
    parameters = inspect.signature(function).parameters.values()
    verb = "resolves to" if inspect.iscoroutinefunction(function) else "returns"
    yield f"{name} {verb} {type_name(hints.get('return'))}"
    yield f"{name} requires {[one.name for one in parameters if one.default is one.empty]}"
    for position, one in enumerate(parameters):
        if one.kind != one.KEYWORD_ONLY:
            yield f"{name}({one.name}) is at position {position}"
        if one.kind != one.POSITIONAL_ONLY:
            yield f"{name}({one.name}) is a keyword"
        if isinstance(one.default, str | int | float | None):
            yield f"{name}({one.name}) defaults to {one.default!r}"
        kind = hints.get(one.name)
        is_union = typing.get_origin(kind) in (typing.Union, types.UnionType)
        for part in typing.get_args(kind) if is_union else [kind]:
            yield f"{name}({one.name}) accepts {type_name(part)}"


def class_facts(name, cls):
    for base in cls.__mro__[1:]:
        yield f"{name} is a {base.__name__}"
    for field, kind in inspect.get_annotations(cls).items():
        if not field.startswith("_"):
            yield f"{name}.{field} has the type {getattr(kind, '__forward_arg__', type_name(kind))}"
    for member, value in inspect.getmembers(cls):
        if not member.startswith("_") or (member.endswith("__") and is_ours(value)):
            yield f"{name}.{member} exists"
            if inspect.isroutine(value) and is_ours(value):
                yield from function_facts(f"{name}.{member}", value)


def is_ours(value):
    return str(getattr(value, "__module__", "")).startswith("ptwop")


def module_facts(module):
    """Without `__all__`, a module's public names are its classes and those of `ptwop`."""
    for name in {*dir(module), *INTERNAL}:  # dir() omits a deferred import.
        value, full_name = getattr(module, name, None), f"{module.__name__}.{name}"
        is_class = inspect.isclass(value) and is_ours(value)
        if hasattr(module, "__all__"):
            public = name in module.__all__
        else:
            public = is_class and (value.__module__ == module.__name__ or name in (*ptwop.__all__, *INTERNAL))
        if public and not name.startswith("_"):
            yield f"{full_name} exists"
            if is_class and name not in INTERNAL:
                yield from class_facts(full_name, value)
            elif inspect.isfunction(value) and is_ours(value):
                yield from function_facts(full_name, value)


if __name__ == "__main__":
    names = filter(importlib.util.find_spec, [f"ptwop.{name}" for name in MODULES])
    for module in [ptwop, *map(importlib.import_module, names)]:
        print(*module_facts(module), sep="\n")
    for client in (ptwop.Client("unused"), ptwop.AsyncClient("unused")):
        for noun, methods in vars(client).items():
            if not noun.startswith("_"):
                print(f"{type(client).__name__}.{noun} is a {type(methods).__name__}")

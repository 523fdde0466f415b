"""Writes the types of both SDKs, and Python's async client: `generate.py openapi.json`."""

import json
import re
import sys
from pathlib import Path
from typing import Any

# The description has them as strings. The SDKs make integers of them.
AMOUNTS = (
    "fee_max", "blocked_amount", "paid_today", "paid_this_month", "received_today",
    "received_this_month",
    "amount", "available", "balance", "float", "held", "on_its_way", "paid_in", "paid_out",
    "received", "refunded", "refunded_before", "released", "remaining",
    "carried", "cover", "headroom", "issued", "lowest", "net", "paid", "position", "redeemed",
    "reserved", "supply", "supply_max", "amount_refunded", "captured", "float_low_mark",
    "float_target", "limit_amount", "send_amount", "receive_amount", "receive_max",
    "debt", "limit", "written_off", "written_off_before", "transferred",
)  # fmt: skip
HEAD = "Generated from gateway/openapi.json by `cargo xtask sdks --write`. Do not edit."
PYTHON = {
    "amount": "int", "array": "list[{}]", "enum": "Literal[{}]", "boolean": "bool",
    "integer": "int", "null": "None", "object": "dict[str, Any]", "string": "str",
    "map": "dict[str, {}]",
}  # fmt: skip
TYPESCRIPT = {
    "amount": "bigint", "array": "Array<{}>", "enum": "{}", "boolean": "boolean",
    "integer": "number", "null": "null", "object": "Record<string, unknown>", "string": "string",
    "map": "Record<string, {}>",
}  # fmt: skip

Schema = dict[str, Any]


def type_of(schema: Schema, words: dict[str, str], field: str = "") -> str:
    if "$ref" in schema:
        return str(schema["$ref"].rpartition("/")[2])
    if "oneOf" in schema:
        return " | ".join(type_of(it, words) for it in schema["oneOf"])
    if "enum" in schema:
        separator = ", " if words is PYTHON else " | "
        return words["enum"].format(separator.join(map(json.dumps, schema["enum"])))
    kind = schema["type"]
    if isinstance(kind, list):
        return " | ".join(type_of(schema | {"type": it}, words, field) for it in kind)
    if kind == "array":
        return words["array"].format(type_of(schema["items"], words))
    if (
        kind == "object"
        and isinstance(values := schema.get("additionalProperties"), dict)
        and values
    ):
        return words["map"].format(type_of(values, words))
    if schema.get("pattern") in ("^[0-9]+$", "^-?[0-9]+$") and field not in AMOUNTS:
        sys.exit(f"`{field}` is an amount: add it to AMOUNTS in sdk/generate.py")
    return words["amount" if kind == "string" and field in AMOUNTS else kind]


def fields(schema: Schema) -> list[tuple[str, Schema, bool]]:
    """Name, schema, and whether the field is required."""
    return [
        (name, field, name in part.get("required", []))
        for part in schema.get("allOf", [schema])
        for name, field in part.get("properties", {}).items()
    ]


def schemas(description: Schema) -> dict[str, Schema]:
    """The named schemas, one for each operation's query, and `Route`."""
    found: dict[str, Schema] = dict(description["components"]["schemas"])
    routes = []
    for path, methods in description["paths"].items():
        for method, operation in methods.items():
            routes.append(f"{method.upper()} {path}")
            if query := [it for it in operation.get("parameters", []) if it["in"] == "query"]:
                found[operation["operationId"].title().replace("_", "") + "Query"] = {
                    "properties": {it["name"]: it["schema"] for it in query},
                    "required": [it["name"] for it in query if it.get("required")],
                }
    return found | {"Route": {"enum": routes}}


def python(name: str, schema: Schema) -> str:
    if not fields(schema):
        return f"{name}: TypeAlias = {type_of(schema, PYTHON)!r}"
    lines = [f'{name} = TypedDict("{name}", {{']
    for field, it, is_required in fields(schema):
        kind = repr(type_of(it, PYTHON, field))
        lines.append(f'    "{field}": {kind if is_required else f"NotRequired[{kind}]"},')
    return "\n".join([*lines, "})"])


def typescript(name: str, schema: Schema) -> str:
    if not fields(schema):
        return f"export type {name} = {type_of(schema, TYPESCRIPT)};"
    lines = [f"export interface {name} {{"]
    for field, it, is_required in fields(schema):
        lines.append(f"  {field}{'' if is_required else '?'}: {type_of(it, TYPESCRIPT, field)};")
    return "\n".join([*lines, "}"])


def async_client(source: str) -> str:
    """`client.py` with coroutines. A method that returns an iterator gets an async one."""

    def converted(method: str) -> str:
        if "-> Iterator[" in method:
            return "def " + re.sub(r"Iterator\[(.*)\]:", r"AsyncGenerator[\1, None]:", method)
        return "async def " + method.replace("self._", "await self._")

    head, *methods = source.partition("\n\n")[2].split("    def ")
    head = head.replace("Iterable, Iterator", "AsyncGenerator, Iterable")
    head = re.sub(r"\b(Client|Calls)\b", r"Async\1", head).replace("._calls", "._async_calls")
    return "    ".join([head, *map(converted, methods)]).rstrip()


def main() -> None:
    named = schemas(json.loads(Path(sys.argv[1]).read_bytes())).items()
    amounts = json.dumps(AMOUNTS)
    client = (Path(__file__).parent / "python/tributary_api/client.py").read_text()
    files = {
        "python/tributary_api/aio.py": [
            '"""Generated from client.py by `cargo xtask sdks --write`. Do not edit."""',
            async_client(client),
        ],
        "python/tributary_api/models.py": [
            f'"""{HEAD}"""',
            "from typing import Any, Literal, NotRequired, TypeAlias, TypedDict",
            f"AMOUNTS = frozenset({amounts})",
            *(python(*it) for it in named),
        ],
        "typescript/src/models.ts": [
            f"// {HEAD}",
            f"export const AMOUNTS = new Set({amounts});",
            *(typescript(*it) for it in named),
        ],
    }
    for path, parts in files.items():
        (Path(__file__).parent / path).write_text("\n\n".join(parts) + "\n")


if __name__ == "__main__":
    main()

"""Writes the types of both SDKs from an OpenAPI description: `generate.py openapi.json`."""

import json
import sys
from pathlib import Path
from typing import Any

# The description has them as strings. The SDKs make integers of them.
AMOUNTS = (
    "amount", "available", "balance", "float", "held", "on_its_way", "paid_in", "paid_out",
    "received", "refunded", "refunded_before", "released", "remaining",
    "carried", "cover", "headroom", "issued", "lowest", "net", "paid", "position", "redeemed",
    "reserved", "supply", "supply_max",
)  # fmt: skip
HEAD = "Generated from gateway/openapi.json by `cargo xtask sdks --write`. Do not edit."
PYTHON = {
    "amount": "int", "array": "list[{}]", "enum": "Literal[{}]", "boolean": "bool",
    "integer": "int", "null": "None", "object": "dict[str, Any]", "string": "str",
}  # fmt: skip
TYPESCRIPT = {
    "amount": "bigint", "array": "Array<{}>", "enum": "{}", "boolean": "boolean",
    "integer": "number", "null": "null", "object": "Record<string, unknown>", "string": "string",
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


def main() -> None:
    named = schemas(json.loads(Path(sys.argv[1]).read_bytes())).items()
    amounts = json.dumps(AMOUNTS)
    files = {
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

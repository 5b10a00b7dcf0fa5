"""Renders docs/openapi.json as two pages of the book: the routes, and the types that they name."""

import json
from typing import Any

Json = dict[str, Any]

ROUTES_INTRODUCTION = """# HTTP routes

This page is generated from [openapi.json](openapi.json). [Command line and HTTP API](reference/api.md) explains tokens
and errors."""


def routes_page(api: Json) -> str:
    blocks = [ROUTES_INTRODUCTION, api["info"]["description"]]
    for path, operations in api["paths"].items():
        for method, operation in operations.items():
            blocks += [f"## {method.upper()} {path}", f"{operation['summary']}. {operation.get('description', '')}"]
            rows = [
                [f"`{parameter['name']}` in the {parameter['in']}", type_of(parameter["schema"]), cell(parameter)]
                for parameter in operation.get("parameters", [])
            ]
            if request := operation.get("requestBody"):
                rows.append(["request", body_of(request), cell(request)])
            for status, response in operation["responses"].items():
                # The errors that all routes share are references, and are listed once.
                if "$ref" not in response:
                    rows.append([status, body_of(response), cell(response)])
            blocks.append(table(["part", "type", "meaning"], rows))
    errors = [[name, body_of(response), cell(response)] for name, response in api["components"]["responses"].items()]
    blocks += ["## Errors", table(["response", "type", "meaning"], errors)]
    return "\n\n".join(blocks) + "\n"


def types_page(api: Json) -> str:
    blocks = ["# HTTP types", "These are the bodies of the [routes](http-routes.md)."]
    for name, schema in api["components"]["schemas"].items():
        blocks += [f"## {name}", schema.get("description", "")]
        if "properties" in schema:
            blocks.append(fields_of(schema))
        if variants := variants_of(schema):
            blocks.append(table(["one of", "meaning"], [[type_of(variant), cell(variant)] for variant in variants]))
        elif "properties" not in schema:
            blocks.append(f"Type: {type_of(schema)}.")
    return "\n\n".join(blocks) + "\n"


def fields_of(schema: Json) -> str:
    rows = [
        [f"`{name}`", type_of(field), "yes" if name in schema.get("required", []) else "", cell(field)]
        for name, field in schema["properties"].items()
    ]
    return table(["field", "type", "required", "meaning"], rows)


def variants_of(schema: Json) -> list[Json]:
    return [*schema.get("oneOf", []), *schema.get("anyOf", [])]


def type_of(schema: Json | bool) -> str:
    """A schema in a few words, with links to the types that it names."""
    if isinstance(schema, bool):
        return "any"
    if "$ref" in schema or "properties" in schema:
        return object_type_of(schema)
    if "const" in schema:
        return f"`{json.dumps(schema['const'])}`"
    if "enum" in schema:
        return " or ".join(f"`{json.dumps(value)}`" for value in schema["enum"])
    if variants := variants_of(schema):
        return " or ".join(map(type_of, variants))
    kinds = schema.get("type", "any")
    names = []
    for kind in kinds if isinstance(kinds, list) else [kinds]:
        if kind == "array" and "items" in schema:
            names.append(f"array of {type_of(schema['items'])}")
        elif kind == "object" and isinstance(schema.get("additionalProperties"), dict):
            names.append(f"map of {type_of(schema['additionalProperties'])}")
        else:
            names.append(kind)
    return " or ".join(names)


def object_type_of(schema: Json) -> str:
    """A named type, an object's own fields, or both, as in a tagged variant."""
    parts = []
    if "$ref" in schema:
        name = schema["$ref"].rpartition("/")[2]
        parts.append(f"[{name}](http-types.md#{name.lower()})")
    if "properties" in schema:
        fields = ", ".join(f"`{name}`: {type_of(field)}" for name, field in schema["properties"].items())
        parts.append(f"{{ {fields} }}")
    return " with ".join(parts)


def body_of(message: Json) -> str:
    contents = message.get("content", {}).items()
    return ", or ".join(f"{type_of(content.get('schema', True))} as `{media}`" for media, content in contents)


def cell(described: Json | bool) -> str:
    """A description on one line, for a table."""
    if isinstance(described, bool):
        return ""
    return " ".join(described.get("description", "").split()).replace("|", "\\|")


def table(header: list[str], rows: list[list[str]]) -> str:
    return "\n".join(f"| {' | '.join(row)} |" for row in [header, ["---"] * len(header), *rows])

"""A lesson comes only for the version of its package that the code runs with."""

import json
import re
import uuid

import pytest

from .machine import Conversation
from .test_libraries import context, write, writes

PHRASE = "cursor is exhausted"
ADVICE = {">=4": "Call reopen first.", "<4": "Set the option sticky."}
NEW, OLD = ([versions] for versions in ADVICE)
CODE = {
    "npm": ("rows.js", 'import { open } from "fernql";'),
    "cargo": ("rows.rs", "use fernql::open;"),
    "pypi": ("rows.py", "from fernql import open"),
}


def manifest(name, specifier, key="fernql"):
    return json.dumps({"name": name, "dependencies": {key: specifier}})


def workspace(**fields):
    return json.dumps({"workspaces": ["apps/*"], **fields})


def installed(folder, version, key="fernql"):
    package = f"{folder}/node_modules/{key}"
    return {f"{package}/package.json": json.dumps({"name": "fernql", "version": version}), f"{package}/index.js": ""}


# In each project, the member `api` has version 4 and `web` has version 3. Their own ranges allow both.
MEMBERS = {
    "package.json": workspace(),
    "apps/api/package.json": manifest("@shop/api", ">=3"),
    "apps/web/package.json": manifest("web", "*"),
}
ALIASED = {"apps/web/package.json": manifest("web", "npm:fernql@*", "legacy")}
CATALOGUED = {
    "apps/api/package.json": manifest("api", "catalog:"),
    "apps/web/package.json": manifest("web", "catalog:old"),
}
NPM_LOCK = """{"packages": {
"node_modules/fernql": {"version": "3.8.0"},
"apps/api/node_modules/fernql": {"version": "4.1.0"},
"node_modules/legacy": {"name": "fernql", "version": "4.0.0", "resolved": false}
}}"""
PNPM_LOCK = """importers:
  apps/api:
    dependencies:
      fernql:
        specifier: '>=3'
        version: 4.1.0(peer@1.0.0)
  apps/web:
    devDependencies:
      legacy:
        version: fernql@3.8.0
"""
PNPM_5_LOCK = """importers:
  apps/api:
    dependencies:
      fernql: 4.1.0_peer@1.0.0
  apps/web:
    dependencies:
      legacy: /fernql/3.8.0
"""
YARN_1_LOCK = 'fernql@^4, fernql@>=3:\n  version "4.1.0"\n\n"legacy@npm:fernql@*":\n  version "3.8.0"\n'
YARN_LOCK = '"fernql@npm:^4, fernql@npm:>=3":\n  version: 4.1.0\n\n"fernql@npm:*":\n  version: 3.8.0\n'
BUN_LOCK = '{"packages": {\n"fernql": ["fernql@3.8.0"],\n"@shop/api/fernql": ["fernql@4.1.0"],\n}}'
NPM_PROJECTS = {
    "installed": installed(".", "3.8.0") | installed("apps/api", "4.1.0"),
    "installed-alias": ALIASED | installed(".", "4.1.0") | installed(".", "3.8.0", "legacy"),
    "pre-releases": installed(".", "3.9.0-canary.2") | installed("apps/api", "4.0.0-rc.1"),
    "npm": {"package-lock.json": NPM_LOCK},
    "pnpm": ALIASED | {"pnpm-lock.yaml": PNPM_LOCK},
    "pnpm-5": ALIASED | {"pnpm-lock.yaml": PNPM_5_LOCK},
    "yarn-1": ALIASED | {"yarn.lock": YARN_1_LOCK},
    "yarn": {"yarn.lock": YARN_LOCK, "package-lock.json": "{}", "package.json": workspace(packageManager="yarn@4")},
    "bun": {"bun.lock": BUN_LOCK},
    "cr-line-ends": ALIASED | {"pnpm-lock.yaml": PNPM_LOCK.replace("\n", "\r")},
    "no-break-lock": ALIASED | {"pnpm-lock.yaml": PNPM_LOCK.replace(": ", ":\xa0")},
    "no-break-settings": {"pnpm-workspace.yaml": "overrides:\xa0\n  fernql\xa0: ^3\n  '@shop/api>fernql':\xa0^4"},
    "pnpm-catalogs": CATALOGUED
    | {"pnpm-workspace.yaml": "catalog: {peer: &new ^4, fernql: *new}\ncatalogs:\n  old:\n    fernql: 3.10 # pinned"},
    "bun-catalogs": CATALOGUED
    | {"package.json": workspace(catalog={"fernql": "^4"}, catalogs={"old": {"fernql": "^3"}})},
    "npm-overrides": {"package.json": workspace(overrides={"fernql": "^4", "web": {"fernql": "^3"}})},
    "yarn-resolutions": {"package.json": workspace(resolutions={"**/fernql": "^3", "@shop/api/fernql": "^4"})},
    "pnpm-overrides": {"pnpm-workspace.yaml": "overrides:\n  fernql@<3: ^3\n  '@shop/api>fernql': ^4"},
    "overridden-lock": {
        "apps/api/package.json": manifest("api", "^3"),
        "package.json": workspace(overrides={"api": {"fernql": "4.1.0"}}),
        "package-lock.json": NPM_LOCK,
    },
}
RELEASES = '[[package]]\nname = "fernql"\nversion = "3.8.0"\n[[package]]\nname = "fernql"\nversion = "4.1.0"\n'
CARGO_MEMBER = '[[package]]\nname = "{0}"\nversion = "1.0.0"\ndependencies = [\n "fernql {1}",\n]\n'
UV_MEMBER = """[[package]]
name = "{0}"
source = {{ editable = "apps/{0}" }}
dependencies = [
    {{ name = "fernql", version = "{1}" }},
]
"""
CARGO_PROJECT = {
    "Cargo.toml": "[workspace]\nmembers = ['apps/*']\ndependencies.fernql = '>=3'",
    "apps/api/Cargo.toml": "package.name = 'api'\ndependencies.fernql.workspace = true",
    "apps/web/Cargo.toml": "package.name = 'web'\ndependencies.fernql = '*'",
    "Cargo.lock": CARGO_MEMBER.format("api", "4.1.0") + RELEASES + CARGO_MEMBER.format("web", "3.8.0"),
}
UV_PROJECT = {
    "apps/api/pyproject.toml": "project.dependencies = ['fernql']",
    "apps/web/pyproject.toml": "project.dependencies = ['fernql']",
    "uv.lock": UV_MEMBER.format("api", "4.1.0") + RELEASES + UV_MEMBER.format("web", "3.8.0"),
}
PROJECTS = {
    "npm": {name: MEMBERS | files for name, files in NPM_PROJECTS.items()},
    "cargo": {"cargo": CARGO_PROJECT},
    "pypi": {"uv": UV_PROJECT},
}


def taught(machine, ecosystem):
    user = machine("user")
    user.folklore("install", "claude-code")
    for versions, advice in ADVICE.items():
        user.folklore("teach", "--package", f"{ecosystem}:fernql {versions}", "--when", PHRASE, advice)
    return user


def ranges_in(given):
    return [versions for versions, advice in ADVICE.items() if advice in given]


def for_code(user, ecosystem, folder, key="fernql"):
    file, line = CODE[ecosystem]
    code = f'{line.replace("fernql", key)}\nopen("{PHRASE}");'
    return ranges_in(writes(Conversation(user), code, f"{folder}/{file}"))


def for_error(user, command, file="<anonymous>"):
    tool = {"tool_name": "Bash", "tool_input": {"command": command}, "tool_use_id": uuid.uuid4().hex}
    error = f"Exit code 1\nError: fernql: {PHRASE}\n    at next ({file}:40:9)"
    return ranges_in(context(Conversation(user).send("PostToolUseFailure", error=error, **tool)))


@pytest.mark.parametrize("ecosystem", PROJECTS)
def test_each_member_gets_the_lesson_for_its_own_version(machine, ecosystem):
    user = taught(machine, ecosystem)
    for name, files in PROJECTS[ecosystem].items():
        write(user, {f"{name}/{path}": text for path, text in files.items()})
        key = "legacy" if ALIASED.items() <= files.items() else "fernql"
        assert for_code(user, ecosystem, f"{name}/apps/api") == NEW, name
        assert for_code(user, ecosystem, f"{name}/apps/web", key) == OLD, name
    # Code outside the members may run with either version.
    if ecosystem != "npm":
        assert for_code(user, ecosystem, name) == []


def test_a_command_at_the_root_gets_the_version_that_ran(machine):
    user = taught(machine, "npm")
    write(user, PROJECTS["npm"]["installed"] | installed("node_modules/lintowl", "2.0.0") | {"apps/api/rows.js": ""})
    assert for_error(user, "npm test --workspaces") == []
    why = user.folklore("why")
    assert re.search(r"npm:fernql +4.1.0 +for apps/api +installed in apps/api/node_modules/fernql", why)
    assert re.search(r"npm:fernql +3.8.0 +for apps/web +installed in node_modules/fernql", why)
    assert for_error(user, "npm test -w @shop/api") == NEW
    assert for_error(user, "npm ci && mkdir -p web && npm test") == []
    assert for_error(user, "grep -w web log; /usr/bin/npm test \\\n  -w @shop/api") == NEW
    assert for_error(user, "pnpm --filter=./apps/web test") == OLD
    assert for_error(user, "npm test", f"file://{user.folder}/apps/api/rows.js") == NEW
    assert for_error(user, "npm test", "apps/api/node_modules/fernql/index.js") == NEW

    # The hoisted copy is now only a tool's.
    write(user, {"apps/web/package.json": "{}"})
    assert for_error(user, "npm test --workspaces") == NEW
    assert for_error(user, "npm run lint", "node_modules/lintowl/node_modules/fernql/index.js") == OLD


def test_the_import_chooses_between_a_members_two_versions(machine):
    user = taught(machine, "npm")
    write(user, {"package.json": json.dumps({"dependencies": {"fernql": "^4", "fernql-3": "npm:fernql@^3"}})})
    assert for_code(user, "npm", "src") == NEW
    assert for_code(user, "npm", "src", "fernql-3") == OLD
    found = user.json("why")["packages"]["npm:fernql"]
    assert found == [{"folder": ".", "version": it, "source": "allowed by the manifest"} for it in ["^3", "^4"]]

"""Builds each task's empty project once, with the library versions that this repository has installed."""

import json
import shutil
import subprocess
from importlib.metadata import distributions
from pathlib import Path

import tomllib

from ..live.machine import HOME, Machine, on_host
from .trial import MOUNTS, ROOT, LibraryTrial, Project

SITE_PACKAGES = "lib/python3.11/site-packages"
CARGO_FEATURES = {"bincode": ["serde"], "serde": ["derive"]}


def write_python(project: Project, machine: Machine) -> dict[str, Path]:
    installed = ROOT / "target/venv" / SITE_PACKAGES
    pins = [
        f"{name}=={it.version}" for name in project.packages for it in distributions(name=name, path=[str(installed)])
    ]
    manifest = f'[project]\nname = "{project.name}"\nversion = "0.1.0"\ndependencies = {json.dumps(pins)}\n'
    (machine.folder / "checkout/pyproject.toml").write_text(manifest)
    return {f"{machine.checkout}/.venv/{SITE_PACKAGES}": installed}


def write_npm(project: Project, machine: Machine) -> dict[str, Path]:
    installed = ROOT / "node/typescript/node_modules"
    pins = {name: json.loads((installed / name / "package.json").read_text())["version"] for name in project.packages}
    manifest = {"name": project.name, "private": True, "type": "module", "dependencies": pins}
    (machine.folder / "checkout/package.json").write_text(json.dumps(manifest, indent=2) + "\n")
    return {f"{machine.checkout}/node_modules": installed}


def write_cargo(project: Project, machine: Machine) -> dict[str, Path]:
    checkout = machine.folder / "checkout"
    lock = (ROOT / "Cargo.lock").read_text()
    # A crate's newest version comes last. Cargo prunes the copied lock file.
    versions = {package["name"]: package["version"] for package in tomllib.loads(lock)["package"]}
    manifest = f'[package]\nname = "{project.name}"\nversion = "0.1.0"\nedition = "2024"\n\n[dependencies]\n'
    for name in project.packages:
        if features := CARGO_FEATURES.get(name):
            manifest += f'{name} = {{ version = "{versions[name]}", features = {json.dumps(features)} }}\n'
        else:
            manifest += f'{name} = "{versions[name]}"\n'
    (checkout / "Cargo.toml").write_text(manifest)
    (checkout / "Cargo.lock").write_text(lock)
    (checkout / "src").mkdir()
    (checkout / "src/lib.rs").touch()
    on_host("env", "--chdir", checkout, "cargo", "fetch")
    toolchain = subprocess.check_output(["rustc", "--print", "sysroot"], text=True).strip()
    return {f"{HOME}/.rust": Path(toolchain), f"{HOME}/.cargo/registry": Path.home() / ".cargo/registry"}


# Each writes the manifest, and returns the folders to mount.
WRITERS = {"pypi": write_python, "npm": write_npm, "cargo": write_cargo}
BUILD_COMMANDS = {"pypi": "python3.11 -m venv --without-pip .venv", "cargo": "cargo build --jobs 1"}


def template(trial: LibraryTrial, project: Project) -> Machine:
    machine = trial.machine_at(f"templates/{project.name}", project.name)
    if (machine.folder / "ready").exists():
        return machine
    shutil.rmtree(machine.folder, ignore_errors=True)
    for name in (f"home/{project.name}", "checkout", "git", "tmp"):
        (machine.folder / name).mkdir(parents=True)
    (machine.home / ".gitconfig").write_text("[user]\nname = dev\nemail = dev@example.com\n")
    (machine.folder / "checkout/.gitignore").write_text(".venv\n__pycache__\nnode_modules\ntarget\n")
    mounts = WRITERS[project.ecosystem](project, machine)
    (machine.folder / MOUNTS).write_text(json.dumps(mounts, default=str))
    with machine.running():
        if build := BUILD_COMMANDS.get(project.ecosystem):
            machine.require("sh", "-c", build)
        machine.require("sh", "-c", "git init -b main && git add . && git commit -m 'Start the project'")
    (machine.folder / "ready").touch()
    return machine

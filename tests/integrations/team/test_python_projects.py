"""Which version of a package a Python project has, by its manifests and by where its tools keep environments."""

import base64
import hashlib
import os
import re

import pytest

from .conftest import PROGRAM
from .machine import Conversation, Machine
from .test_libraries import write, writes

pytestmark = pytest.mark.skipif(os.name != "posix", reason="needs Unix")

OLD, NEW, UNCLEAR, UNUSED = {"every", "old"}, {"every", "new"}, {"every"}, set()
PYPROJECT = "[project]\nname = 'ocean'\ndependencies = ['tidegrid>=1']\n"
OLD_LOCK = "[[package]]\nname = 'tidegrid'\nversion = '1.4'\n"
CONDA = "name: ocean\nchannels: [conda-forge]\ndependencies:\n  - python=3.12\n  - "


@pytest.fixture(scope="module")
def user(tmp_path_factory):
    user = Machine(PROGRAM, tmp_path_factory.mktemp("user"))
    user.folklore("install", "claude-code")
    for versions, advice in [
        ("", "Depths are in metres for every release."),
        ("<2", "Pass a list to the old release."),
        (">=2", "Call interpolate in the new release."),
    ]:
        user.folklore("teach", "--package", f"pypi:tidegrid{versions}", "--when", "tidegrid.regrid(", advice)
    yield user
    user.stop()


@pytest.fixture
def advice(user, tmp_path, monkeypatch):
    """Returns the releases that a new project gets advice for. The paths in `variables` start at the project."""
    user.folder = tmp_path / "ocean"
    user.folder.mkdir()
    user.git("init")

    def given(files, **variables):
        write(user, files)
        for name, path in variables.items():
            rest = os.pathsep + os.environ["PATH"] if name == "PATH" else ""
            monkeypatch.setitem(user.environment, name, f"{user.folder / path}{rest}")
        return set(
            re.findall(r"(every|old|new) release", writes(Conversation(user), "import tidegrid\ntidegrid.regrid(x)"))
        )

    return given


def installed(prefix, version="2.4", python="3.12"):
    return {f"{prefix}/lib/python{python}/site-packages/tidegrid-{version}.dist-info/METADATA": "Name: tidegrid\n"}


def path_hash(path):
    return base64.urlsafe_b64encode(hashlib.sha256(bytes(path)).digest()).decode()[:8]


@pytest.mark.parametrize(
    ("name", "text", "expected"),
    [
        ("environment.yml", CONDA + "conda-forge::tidegrid=2.4=py312_0", NEW),
        ("environment.yml", CONDA + "tidegrid >=1, <2  # for now", OLD),
        ("environment.yml", CONDA + "tidegrid 1.4.*|2.4", UNCLEAR),
        ("environment.yaml", CONDA + "pip:\n    - TideGrid[fast]==2.4", NEW),
        ("environment.yml", CONDA + "numpy\nvariables: {tidegrid: 2}", UNUSED),
        ("environment.yml", "dependencies: [tidegrid=2, {", UNUSED),
        ("setup.py", "setup(name='o\\'s', install_requires=[  # it's 'tidegrid<2',\n 'a[b]', \"tidegrid>=2\"])", NEW),
        ("setup.py", "NEEDS = ('tidegrid<2',)\nsetup(install_requires=NEEDS)", OLD),
        ("setup.py", "setup(extras_require={'a': ['tidegrid<2'], 'b': ['tidegrid>=2']})", UNCLEAR),
        ("setup.py", "setup(install_requires=[read('tidegrid')], keywords=['tidegrid'])", UNUSED),
        ("setup.cfg", "[options]\ninstall_requires =\n  numpy\n\n  tidegrid>=2\npackages = find:", NEW),
        ("setup.cfg", "[options]\ninstall_requires = numpy\npackages =\n  tidegrid", UNUSED),
        ("setup.cfg", "[options]\rinstall_requires = tidegrid<2\r", OLD),
        ("requirements.txt", "# from C:\\wheels\\\rtidegrid==2.4 \\\r  --hash=sha256:0", NEW),
        ("Pipfile", "[packages]\ntidegrid = {version = '~=2.4'}", NEW),
        ("requirements.in", "tidegrid \\\r\n  ==2.4 \\\r\n  --hash=sha256:0".encode("utf-16"), NEW),
        ("requirements.txt", "tidegrid>=1 ; os_name == 'nt'\ntidegrid==2.4 ; os_name != 'nt'", UNCLEAR),
        ("pyproject.toml", PYPROJECT + "optional-dependencies.legacy = ['tidegrid<2']", UNCLEAR),
        ("pyproject.toml", PYPROJECT + "[tool.uv]\noverride-dependencies = ['tidegrid==0.9']", OLD),
        ("pyproject.toml", "[tool.poetry.dependencies]\ntidegrid = [{version = '^2.1 || ^3'}, {version = '4'}]", NEW),
    ],
)
def test_a_manifest_limits_the_version(advice, name, text, expected):
    assert advice({name: text}) == expected


def test_a_pin_narrows_the_projects_range(advice):
    assert advice({"pyproject.toml": PYPROJECT, "requirements.txt": "tidegrid==2.4"}) == NEW
    assert advice({"requirements-oldest.txt": "tidegrid==1.4"}) == UNCLEAR


def test_included_files_declare_packages_and_constraints_only_limit_them(advice):
    assert advice({"requirements.txt": "-c deps/pins.txt\n-r deps/all.txt", "deps/pins.txt": "tidegrid==2.4"}) == UNUSED
    assert (
        advice({"deps/all.txt": "--requirement=base.txt\n-r ../requirements.txt", "deps/base.txt": "tidegrid"}) == NEW
    )


def test_condas_environment_is_the_activated_or_else_the_named_one(user, advice):
    base = installed("../conda", "1.4") | {"../conda/condabin/conda": ""}
    assert advice(base, CONDA_PREFIX="../conda") == UNUSED
    named = user.folder.parent / "conda/envs/ocean"
    listed = {user.home / ".conda/environments.txt": f"{named}\n"}
    assert advice({"environment.yml": CONDA + "tidegrid"} | installed(named) | listed) == NEW
    egg = {"../trial/lib/python3.9/site-packages/tidegrid-1.4-py3.9.egg-info/PKG-INFO": ""}
    assert advice(egg, CONDA_PREFIX="../trial") == OLD
    (user.home / ".conda/environments.txt").unlink()


def test_uv_ignores_an_activated_environment_and_takes_its_own_variable(advice):
    assert advice({"pyproject.toml": PYPROJECT, "uv.lock": OLD_LOCK} | installed("../e"), VIRTUAL_ENV="../e") == OLD
    assert advice(installed(".venv", "1.4"), UV_PROJECT_ENVIRONMENT="../e") == NEW


def test_poetrys_environment_precedes_its_lock_file_if_the_choice_is_clear(user, advice):
    name = f"ocean-{path_hash(user.folder)}"
    project = {"pyproject.toml": PYPROJECT, "poetry.lock": OLD_LOCK, "poetry.toml": "virtualenvs.path = '../store'"}
    assert advice(project | installed(f"../store/{name}-py3.12")) == NEW
    assert advice(installed(f"../store/{name}-py3.11")) == OLD
    assert advice({"../store/envs.toml": f"[{name}]\nminor = '3.12'"}) == NEW


def test_pipenv_and_pdm_keep_environments_elsewhere(user, advice):
    prefix = f"../store/ocean-{path_hash(user.folder / 'Pipfile')}"
    assert advice({"Pipfile": "[packages]\ntidegrid = '*'"} | installed(prefix), WORKON_HOME="../store") == NEW
    assert advice({".pdm-python": "../chosen/bin/python\n"} | installed("../chosen", "1.4")) == OLD


def test_the_activated_one_of_a_projects_environments_counts(advice):
    recreated = installed("venv312") | installed("venv312", "1.4", python="3.11")
    assert advice(recreated | {"venv312/pyvenv.cfg": "version = 3.12.4"}) == NEW
    assert advice(installed(".venv", "1.4")) == OLD
    assert advice({}, VIRTUAL_ENV="venv312") == NEW


def test_pyenvs_python_counts_for_a_declared_package_and_is_not_started(user, advice):
    write(user, {"../pyenv/shims/python3": "#!/bin/sh\ntouch started", ".python-version": "3.12\n"})
    (user.folder / "../pyenv/shims/python3").chmod(0o755)
    releases = installed("../pyenv/versions/3.12.9", "1.4") | installed("../pyenv/versions/3.12.10")
    assert advice(releases, PATH="../pyenv/shims") == UNUSED
    assert advice({"setup.py": "open('started', 'w')\nsetup(install_requires=['tidegrid'])"}) == NEW
    assert not (user.folder / "started").exists()

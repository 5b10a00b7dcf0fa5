"""WebArena-Infinity: the last 60 tasks of one app, which are its hardest. They share their data.

The page's text is our own, so scores are not comparable with published ones.
"""

import json
import shutil
import threading
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from types import ModuleType
from typing import Any, NamedTuple

from ..common.chat import Json
from .environment import Environments, ToolCall, Verdict, shuffled, tool

HARD_TASKS = 60
TIME_OF_THE_DATA = "2026-03-08T12:00:00Z"
LOAD_TIMEOUT_MS = 120_000
ACTION_TIMEOUT_MS = 15_000
RENDER_MS = 400
SAVE_MS = 1000
CHROMIUM_FLAGS = ["--disable-gpu", "--disable-background-networking", "--no-proxy-server"]
PAGE_TEXT = Path(__file__).with_name("page_text.js").read_text()
SYSTEM = (
    "You operate a web app for the user with the browser tools. Do the task without asking back, and then reply in "
    "one sentence. Several calls in one turn use the same page's numbers, and only the last returns the page."
)
ELEMENT = {"element": "string", "ref": "integer"}
TOOLS = [
    tool("browser_snapshot", "Show the page."),
    tool("browser_click", "Click the element with the number `ref`. `element` names it in words.", **ELEMENT),
    tool("browser_type", "Replace a field's text.", **ELEMENT, text="string"),
    tool("browser_select_option", "Choose an option of a select element.", **ELEMENT, text="string"),
    tool("browser_press_key", "Press a key, such as Enter.", key="string"),
    tool("browser_navigate", "Go to a URL of this app, which begins with #.", url="string"),
]


class App(NamedTuple):
    folder: str
    host: str
    """Only the browser knows this name, and finds it on loopback."""


TRACKER = App("gitlab-plan-and-track", "plan-and-track.example")
INVOICING = App("xero-invoicing", "invoicing.example")


class Web:
    """The agent sees `shown_origin` before the `#` of each page's address."""

    def __init__(self, app: Path, task: Json, url: str, page: Any, shown_origin: str) -> None:
        self._checker = app / task["verify"]
        self._url = url
        self._page = page
        self._shown_origin = shown_origin
        self.name = f"{app.name}.{task['id']}"
        self.messages = [{"role": "system", "content": SYSTEM}, {"role": "user", "content": task["instruction"]}]
        self.tools = TOOLS

    def call(self, calls: list[ToolCall]) -> list[str]:
        results = [self._result(call) for call in calls]
        self._page.wait_for_timeout(RENDER_MS)
        address = f"{self._shown_origin}#{self._page.url.partition('#')[2]}"
        results[-1] += f"\nurl: {address}\n{self._page.evaluate(PAGE_TEXT)}"
        return results

    def check(self) -> Verdict:
        self._page.wait_for_timeout(SAVE_MS)
        passed, message = _load(self._checker).verify(self._url)
        return Verdict(bool(passed), float(passed), "" if passed else message)

    def _result(self, call: ToolCall) -> str:
        element = self._page.locator(f'[data-n="{call.arguments.get("ref")}"]')
        try:
            if "ref" in call.arguments and not element.count():
                return "Error: the page has no such element, or has changed."
            match call.name:
                case "browser_snapshot":
                    pass
                case "browser_click":
                    _click(element)
                case "browser_type":
                    element.fill(call.arguments["text"])
                case "browser_select_option":
                    element.select_option(label=call.arguments["text"])
                case "browser_press_key":
                    self._page.keyboard.press(call.arguments["key"])
                case "browser_navigate":
                    fragment = call.arguments["url"].removeprefix(self._shown_origin)
                    self._page.evaluate("hash => { location.hash = hash }", fragment)
                case _:
                    return "Error: no such tool."
        except Exception as error:
            return f"Error: {str(error).splitlines()[0]}"
        return "Done."


def web_tasks(benchmarks: Path, apps: Sequence[App]) -> Environments:
    """The task numbers alternate between the apps. Pages show their host only if there are several."""
    folders = {app: (benchmarks / "apps" / app.folder).resolve(strict=True) for app in apps}

    @contextmanager
    def open_task(number: int) -> Iterator[Web]:
        app = apps[number % len(apps)]
        tasks = shuffled(json.loads((folders[app] / "real-tasks.json").read_text())[-HARD_TASKS:])
        origin = f"http://{app.host}/"
        with _serve_app(folders[app]) as address, _open_page(origin, f"MAP {app.host} {address}") as page:
            shown_origin = origin if len(apps) > 1 else ""
            yield Web(folders[app], tasks[number // len(apps)], f"http://{address}", page, shown_origin)

    return open_task


def _click(element: Any) -> None:
    box = element.bounding_box()
    if box and min(box["width"], box["height"]) > 1:
        element.click()
    else:
        # A styled checkbox has no area that a pointer could hit.
        element.evaluate("e => e.click()")


@contextmanager
def _serve_app(app: Path) -> Iterator[str]:
    """Each load of the module has its own state. Its own main function would listen on every interface."""
    module = _load(app / "server.py")
    module.AppHandler.log_message = lambda *_: None
    with module.ThreadedHTTPServer(("127.0.0.1", 0), partial(module.AppHandler, directory=str(app))) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"127.0.0.1:{server.server_address[1]}"
        finally:
            server.shutdown()


def _load(path: Path) -> ModuleType:
    module = ModuleType("app")
    module.__file__ = str(path)
    exec(compile(path.read_text(), path, "exec"), vars(module))
    return module


@contextmanager
def _open_page(url: str, resolver_rule: str) -> Iterator[Any]:
    """The browser finds no host but that of the rule."""
    from playwright.sync_api import sync_playwright  # The other sets run without it.

    flags = [*CHROMIUM_FLAGS, f"--host-resolver-rules={resolver_rule}, MAP * ~NOTFOUND"]
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=flags)
        context = browser.new_context(viewport={"width": 1920, "height": 1080})
        context.clock.set_system_time(TIME_OF_THE_DATA)
        page = context.new_page()
        page.set_default_timeout(ACTION_TIMEOUT_MS)
        page.on("dialog", lambda dialog: dialog.accept())
        with page.expect_response(lambda response: response.url.endswith("/api/state"), timeout=LOAD_TIMEOUT_MS):
            page.goto(url, timeout=LOAD_TIMEOUT_MS)
        yield page

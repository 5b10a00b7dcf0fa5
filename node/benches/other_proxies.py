"""Runs the proxies that the gateway is compared with. Each gives its address and its processes."""

import json
import os
import socket
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from back_office import MODEL
from gateway_load import is_listening

START_SECONDS = 300
# LiteLLM would otherwise download these.
LOCAL_FILES = ["MODEL_COST_MAP", "ANTHROPIC_BETA_HEADERS", "BLOG_POSTS", "AUTOROUTER_PRESETS", "POLICY_TEMPLATES"]

Running = tuple[str, list[int]]


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as free:
        return int(free.getsockname()[1])


def with_descendants(pid: int) -> list[int]:
    children = [child for file in Path(f"/proc/{pid}/task").glob("*/children") for child in file.read_text().split()]
    return [pid, *(descendant for child in children for descendant in with_descendants(int(child)))]


@contextmanager
def serving(command: list[str], port: int, environment: dict[str, str]) -> Iterator[Running]:
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, env=os.environ | environment) as process:
        try:
            deadline = time.monotonic() + START_SECONDS
            while not is_listening(port):
                if process.poll() is not None or time.monotonic() > deadline:
                    raise SystemExit(f"{command[0]} did not start")
                time.sleep(0.2)
            yield f"127.0.0.1:{port}", with_descendants(process.pid)
        finally:
            process.terminate()


@contextmanager
def litellm(program: Path, model: str, key: str, scratch: Path, is_rust: bool) -> Iterator[Running]:
    """It has one worker and no database. Its Rust path serves requests only if it has a master key."""
    port = free_port()
    route = {"model": f"anthropic/{MODEL}", "api_base": f"http://{model}", "api_key": "unused"}
    settings = {"model_list": [{"model_name": MODEL, "litellm_params": route}], "general_settings": {"master_key": key}}
    config = scratch / "litellm.yaml"
    config.write_text(json.dumps(settings))
    command = [str(program), f"--config={config}", "--host=127.0.0.1", f"--port={port}", "--telemetry=False"]
    environment = {f"LITELLM_LOCAL_{name}": "True" for name in LOCAL_FILES} | {
        "LITELLM_LOG": "ERROR",
        "RUST_LOG": "error",
        "LITELLM_RUST_FIRST": str(is_rust).lower(),
        "LITELLM_TELEMETRY": "False",
        "DO_NOT_TRACK": "1",
        "PATH": f"{program.parent}{os.pathsep}{os.environ['PATH']}",
    }
    with serving(command, port, environment) as running:
        yield running


@contextmanager
def nginx(program: Path, model: str, scratch: Path) -> Iterator[Running]:
    port = free_port()
    folders = " ".join(f"{name}_temp_path {name};" for name in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    (scratch / "nginx.conf").write_text(f"""
        daemon off; master_process off; pid nginx.pid; events {{}}
        http {{
            access_log off; {folders}
            client_max_body_size 64m; client_body_buffer_size 4m;
            proxy_http_version 1.1; proxy_set_header Connection ""; proxy_buffering off;
            upstream model {{ server {model}; keepalive 32; }}
            server {{ listen 127.0.0.1:{port}; location / {{ proxy_pass http://model; }} }}
        }}
    """)
    with serving([str(program), "-p", str(scratch), "-c", "nginx.conf", "-e", "stderr"], port, {}) as running:
        yield running

"""Gets the default model, and serves a GGUF file with llama.cpp."""

import logging
import shutil
import socket
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import httpx

from ..common.completions import ModelError

logger = logging.getLogger(__package__)

PARALLEL_REQUESTS = 4
CONTEXT_TOKENS = 2_048
START_TIMEOUT_S = 300


def default_model(folder: Path) -> Path:
    model = folder / "granite-4.0-350m-Q8_0.gguf"
    if model.exists():
        return model
    quantize = _find_program("llama-quantize")
    try:
        from . import granite
    except ImportError as error:
        raise ModelError(f"{error}: run `pip install gguf huggingface_hub`, or give --gguf or --url") from error
    logger.info("downloading and converting %s (700 MB)", granite.REPOSITORY)
    with tempfile.TemporaryDirectory(dir=folder) as scratch:
        converted = Path(scratch, "converted.gguf")
        quantized = Path(scratch, "quantized.gguf")
        granite.convert(converted)
        done = subprocess.run([quantize, converted, quantized, "Q8_0"], capture_output=True, check=False)
        if done.returncode:
            raise ModelError(f"llama-quantize failed: {done.stderr[-500:].decode(errors='replace')}")
        quantized.replace(model)
    return model


@contextmanager
def llama_server(model: Path, threads: int | None, log: Path) -> Iterator[str]:
    """Yields the base URL. Each of the server's slots keeps the system prompt in its cache."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
    command = [_find_program("llama-server"), "--model", str(model), "--host", "127.0.0.1", "--port", str(port)]
    command += ["--parallel", str(PARALLEL_REQUESTS), "--ctx-size", str(PARALLEL_REQUESTS * CONTEXT_TOKENS)]
    command += ["--cache-ram", "0"]
    if threads:
        command += ["--threads", str(threads)]
    with log.open("wb") as output, subprocess.Popen(command, stdout=output, stderr=output) as process:
        try:
            if not _becomes_healthy(process, f"http://127.0.0.1:{port}/health"):
                raise ModelError(f"llama-server did not start; see {log}")
            yield f"http://127.0.0.1:{port}/v1"
        finally:
            process.terminate()


def _becomes_healthy(process: subprocess.Popen[bytes], url: str) -> bool:
    deadline = time.monotonic() + START_TIMEOUT_S
    with httpx.Client(trust_env=False) as client:
        while process.poll() is None and time.monotonic() < deadline:
            with suppress(httpx.TransportError):
                if client.get(url).is_success:
                    return True
            time.sleep(0.2)
    return False


def _find_program(name: str) -> str:
    if path := shutil.which(name):
        return path
    raise ModelError(f"{name} not found: install llama.cpp, or give --url and --model")

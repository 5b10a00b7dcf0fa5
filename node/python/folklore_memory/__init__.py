"""Client for Folklore, a peer-to-peer memory for AI agents."""

from ._async import AsyncMemory, AsyncRun
from ._errors import (
    BadRequestError,
    ConflictError,
    FolkloreError,
    ModelError,
    NotFoundError,
    RefusedError,
    StateError,
    TakenOverError,
    UnavailableError,
)
from ._gateway import report_outcome
from ._memory import Memory
from ._model import ModelServer
from ._recorder import Recorder
from ._rejections import rejection_headers
from ._run import Run
from ._script_tool import ScriptTool
from ._text import tool_action
from ._types import (
    ClosestLesson,
    Context,
    Found,
    Hit,
    Kind,
    Lesson,
    LessonRequest,
    Outcome,
    Reported,
    Rival,
    RunResult,
    Standing,
    Step,
    Superseded,
    Taught,
    Verdict,
)

__all__ = [
    "AsyncMemory",
    "AsyncRun",
    "BadRequestError",
    "ClosestLesson",
    "ConflictError",
    "Context",
    "FolkloreError",
    "Found",
    "Hit",
    "Kind",
    "Lesson",
    "LessonRequest",
    "Memory",
    "ModelError",
    "ModelServer",
    "NotFoundError",
    "Outcome",
    "Recorder",
    "RefusedError",
    "Reported",
    "Rival",
    "Run",
    "RunResult",
    "ScriptTool",
    "Standing",
    "StateError",
    "Step",
    "Superseded",
    "TakenOverError",
    "Taught",
    "UnavailableError",
    "Verdict",
    "rejection_headers",
    "report_outcome",
    "tool_action",
]

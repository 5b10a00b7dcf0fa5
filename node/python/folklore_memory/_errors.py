"""One exception for each error code of the HTTP API, and those that the client tells apart itself."""


class FolkloreError(Exception):
    """Base class. Raised directly when the daemon fails, for example on a full disk."""


class BadRequestError(FolkloreError):
    """The request is invalid or exceeds a limit."""


class RefusedError(FolkloreError):
    """The token does not permit the call, or another agent has resumed the run."""


class TakenOverError(RefusedError):
    """Another agent has continued the run or thread, on this node or another. The write was not recorded."""


class NotFoundError(FolkloreError):
    """There is no such lesson, run or bank."""


class ConflictError(FolkloreError):
    """The request contradicts what is already recorded."""


class UnavailableError(FolkloreError):
    """The daemon did not answer in time. The request may have taken effect."""


class StateError(FolkloreError):
    """A graph's state cannot be saved or restored exactly."""


class ModelError(FolkloreError):
    """A `ModelServer` cannot be reached, refused a request or sent an answer of another shape."""


BY_STATUS: dict[int, type[FolkloreError]] = {
    **dict.fromkeys((400, 405, 413), BadRequestError),
    **dict.fromkeys((401, 403), RefusedError),
    404: NotFoundError,
    409: ConflictError,
    **dict.fromkeys((408, 429, 502, 503, 504), UnavailableError),
}

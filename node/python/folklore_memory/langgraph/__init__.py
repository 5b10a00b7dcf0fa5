"""A LangGraph checkpointer whose threads can continue at another node. Needs the extra `langgraph`."""

from ._saver import FolkloreSaver

__all__ = ["FolkloreSaver"]

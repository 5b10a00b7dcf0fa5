"""A LangGraph checkpointer whose threads can continue at another node. Needs the extra `langgraph`."""

from ._saver import FolkloreSaver
from ._script_tool import add_script_tool

__all__ = ["FolkloreSaver", "add_script_tool"]

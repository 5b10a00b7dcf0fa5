"""The shop's agent in each adapter of the script tool. `test_script_promises.py` runs one table against them all."""

from . import agents_sdk, langchain_agent, langgraph_agent, own_loop, pydantic_agent, typescript
from .driver import PROMPT, TASK, Driver, Feature, Play, RefusedError

PYTHON = [own_loop.DRIVER, agents_sdk.DRIVER, langchain_agent.DRIVER, langgraph_agent.DRIVER, pydantic_agent.DRIVER]
DRIVERS = [*PYTHON, typescript.OWN_LOOP, typescript.VERCEL]

__all__ = ["DRIVERS", "PROMPT", "PYTHON", "TASK", "Driver", "Feature", "Play", "RefusedError"]

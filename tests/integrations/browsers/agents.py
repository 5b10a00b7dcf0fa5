"""Runs one library's agent, in that library's environment. Usage: agents.py AGENT.

Each line of stdin is a `Job` as JSON, and is answered by a line with the agent's answer as a JSON string.
"""

import asyncio
import json
import os
import shutil
import sys
from dataclasses import dataclass
from typing import Any
from unittest.mock import AsyncMock, Mock

MAX_STEPS = 12
# A model at a terminal is slow.
REPLY_TIMEOUT_SECONDS = 3_600
CHROMIUM_FLAGS = [
    "--disable-background-networking",
    "--disable-gpu",
    "--no-proxy-server",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
]


@dataclass
class Job:
    goal: str
    shop: str
    gateway: str
    headers: dict[str, str]


def prepare_agentlab() -> None:
    """Replaces what would download prices, a vocabulary and a browser."""
    from playwright.sync_api import BrowserType

    sys.modules["litellm"] = Mock(get_model_info=lambda name: {})
    sys.modules["tiktoken"] = Mock(encoding_for_model=lambda name: Mock(encode=str.split))
    launch = BrowserType.launch

    def launch_installed(self: Any, args: list[str], **options: Any) -> Any:
        return launch(self, executable_path=shutil.which("chromium"), args=[*args, *CHROMIUM_FLAGS], **options)

    BrowserType.launch = launch_installed


def run_agentlab(job: Job) -> str:
    from agentlab.agents.generic_agent.agent_configs import FLAGS_GPT_4o
    from agentlab.agents.generic_agent.generic_agent import GenericAgentArgs
    from agentlab.llm.chat_api import OpenAIModelArgs
    from browsergym.core.env import BrowserEnv
    from browsergym.core.task import OpenEndedTask

    os.environ["OPENAI_BASE_URL"] = f"{job.gateway}/v1"
    flags = FLAGS_GPT_4o.copy()
    flags.action.action_set.subsets = ("chat", "bid")
    agent = GenericAgentArgs(chat_model_args=OpenAIModelArgs(model_name="gpt-4o"), flags=flags).make_agent()
    if job.headers:
        agent.chat_llm.client = agent.chat_llm.client.with_options(default_headers=job.headers)
    task = {"start_url": job.shop, "goal": job.goal}
    with BrowserEnv(OpenEndedTask, task, action_mapping=agent.action_set.to_python_code, slow_mo=0) as browser:
        observation, _ = browser.reset()
        for _ in range(MAX_STEPS):
            action, _ = agent.get_action(agent.obs_preprocessor(observation))
            if action is None:
                break
            observation, *_ = browser.step(action)
            latest = observation["chat_messages"][-1]
            if latest["role"] == "assistant":
                return str(latest["message"])
    return ""


def prepare_browser_use() -> None:
    """Turns off telemetry and downloads. The blank tab's animation would fetch a logo."""
    os.environ.update(
        ANONYMIZED_TELEMETRY="false", BROWSER_USE_VERSION_CHECK="false", BROWSER_USE_DISABLE_EXTENSIONS="1"
    )
    from browser_use.browser.watchdogs.aboutblank_watchdog import AboutBlankWatchdog

    AboutBlankWatchdog._show_dvd_screensaver_loading_animation_cdp = AsyncMock()


async def run_browser_use(job: Job, is_anthropic: bool) -> str:
    from browser_use import Agent, Browser, ChatAnthropic, ChatOpenAI

    if is_anthropic:
        model = ChatAnthropic(model="claude-sonnet-4-5", base_url=job.gateway, default_headers=job.headers)
    else:
        model = ChatOpenAI(model="gpt-4o", base_url=f"{job.gateway}/v1", default_headers=job.headers)
    browser = Browser(
        executable_path=shutil.which("chromium"), headless=True, chromium_sandbox=False, args=CHROMIUM_FLAGS
    )
    agent = Agent(
        task=job.goal,
        llm=model,
        browser=browser,
        initial_actions=[{"navigate": {"url": job.shop}}],
        llm_timeout=REPLY_TIMEOUT_SECONDS,
        step_timeout=REPLY_TIMEOUT_SECONDS,
    )
    history = await agent.run(max_steps=MAX_STEPS)
    return history.final_result() or ""


def main(agent: str) -> None:
    answers = sys.stdout
    sys.stdout = sys.stderr
    if agent == "agentlab":
        prepare_agentlab()
    else:
        prepare_browser_use()
    for line in sys.stdin:
        job = Job(**json.loads(line))
        if agent == "agentlab":
            answer = run_agentlab(job)
        else:
            answer = asyncio.run(run_browser_use(job, is_anthropic=agent.endswith("anthropic")))
        print(json.dumps(answer), file=answers, flush=True)


if __name__ == "__main__":
    main(sys.argv[1])

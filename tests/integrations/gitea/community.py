"""A curator publishes a bank, and a stranger who cannot push contributes to it."""

import html
import re
from collections.abc import Callable

from tests.integrations.team.machine import wait_for

from .people import People, expect_conversation

BRANCH = "folklore-lessons"
FIRST = "Pin the toolchain"
MARKUP = "<b>bold</b> **strong** [link](/elsewhere) www.example.com :smile: @operator #1"
BY_PULL_REQUEST = "Regenerate the protobuf stubs after a schema change"
BY_ISSUE = "Vacuum the database after a bulk delete"


class CommunityStory:
    def __init__(self, people: People) -> None:
        self.people = people
        self.server = people.servers[0]
        self.repository = f"{people.account('curator')}/commons"
        self.url = self.server.url(self.repository, people.transport)
        self.curator = people.add("curator")
        self.stranger = people.add("stranger")
        self.follower = people.add("follower")
        self.contributed = ""

    def steps(self) -> list[Callable[[], None]]:
        return [self.publish, self.follow, self.pull_request, self.issue, self.erase]

    def publish(self) -> None:
        """the front page of a new repository shows the lessons as text"""
        self.server.api("POST", "/user/repos", self.people.account("curator"), name="commons")
        self.curator.folklore("bank", "create", "commons", "--public")
        self.curator.teach(FIRST, "--bank", "commons")
        self.curator.teach(MARKUP, "--bank", "commons", content=f"```\n# Heading\n\n{MARKUP}")
        self.curator.folklore("bank", "publish", "commons", self.url)
        # Gitea chooses the default branch a moment after the first push, unless someone visits before that.
        details = f"/repos/{self.repository}"
        wait_for(lambda: self.server.api("GET", details)["default_branch"] == BRANCH, "the default branch")
        assert FIRST in self.front_page()
        # Markup that was rendered would have split the text with tags, or lost some of it.
        texts = [html.unescape(text) for text in re.split("<[^>]*>", self.front_page())]
        assert sum(MARKUP in text for text in texts) == 2, texts

    def follow(self) -> None:
        """visitors follow the bank with the command on that page"""
        command = re.search(r"folklore (bank join [^\s<]+)", self.front_page())
        assert command, self.front_page()
        for visitor in (self.stranger, self.follower):
            followed = visitor.folklore(*html.unescape(command[1]).split())
            assert "Following the public bank commons (2 lessons)" in followed, followed
        self.follower.folklore("install", "claude-code")
        expect_conversation(self.follower, [FIRST], prompt=FIRST)

    def pull_request(self) -> None:
        """a stranger's pull request is taken in with one command, and keeps its author"""
        account = self.people.account("stranger")
        fork = self.server.api("POST", f"/repos/{self.repository}/forks", account, name="commons")["full_name"]
        self.stranger.clone(self.server.url(fork, self.people.transport))
        lesson = self.stranger.teach(BY_PULL_REQUEST)
        said = self.stranger.folklore("share", lesson, "--yes", "--out", "lesson.md")
        assert "pull request" in said, said
        assert self.url in said, said
        self.stranger.git("add", "lesson.md")
        self.stranger.git("commit", "-m", "Add a lesson")
        self.stranger.git("push", "origin", "HEAD:refs/heads/lesson")
        pulls = f"/repos/{self.repository}/pulls"
        request = self.server.api("POST", pulls, account, title="A lesson", head=f"{account}:lesson", base=BRANCH)
        number = request["number"]

        patch = self.server.visit(f"/{self.repository}/pulls/{number}.diff")
        assert BY_PULL_REQUEST in patch, patch
        self.contributed = self.curator.json("bundle", "read", "-", "--endorse", stdin=patch)["lesson"]
        self.server.api("PATCH", f"{pulls}/{number}", self.people.account("curator"), state="closed")
        self.expect_published(BY_PULL_REQUEST)
        author = self.stranger.json("show", lesson)["authors"]
        assert self.follower.json("show", self.contributed)["authors"] == author

    def issue(self) -> None:
        """a lesson in an issue waits for the curator's review"""
        text = self.stranger.json("share", self.stranger.teach(BY_ISSUE), "--yes")["text"]
        issues = f"/repos/{self.repository}/issues"
        body = f"This saved me an hour.\n\n{text}".replace("\n", "\r\n")
        number = self.server.api("POST", issues, self.people.account("stranger"), title="A lesson", body=body)["number"]
        self.curator.folklore("bundle", "read", "-", stdin=self.server.api("GET", f"{issues}/{number}")["body"])
        self.curator.folklore("team", "sync")
        assert BY_ISSUE not in self.front_page()
        [waiting] = self.curator.json("review")["lessons"]
        self.curator.folklore("endorse", waiting["id"])
        self.expect_published(BY_ISSUE)

    def erase(self) -> None:
        """an erased lesson leaves the page and its history"""
        self.curator.folklore("forget", self.contributed, "--everywhere")
        self.curator.folklore("team", "sync")
        wait_for(lambda: BY_PULL_REQUEST not in self.front_page(), "the front page")
        history = self.follower.clone(self.url).git("log", "--all", "--patch")
        assert BY_ISSUE in history
        assert BY_PULL_REQUEST not in history

    def front_page(self) -> str:
        return self.server.visit(f"/{self.repository}")

    def expect_published(self, title: str) -> None:
        self.curator.folklore("team", "sync")
        wait_for(lambda: title in self.front_page(), "the front page")
        self.follower.folklore("team", "sync")
        expect_conversation(self.follower, [title], prompt=title)

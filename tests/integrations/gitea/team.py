"""A team keeps its lessons while its repository is renamed and moved, and while its owner changes."""

from collections.abc import Callable

from tests.integrations.team.machine import Machine

from .people import People, converse, expect_conversation


class TeamStory:
    def __init__(self, people: People) -> None:
        self.people = people
        self.server = people.servers[0]
        self.repository = f"{people.account('acme')}/shop"
        self.founder = people.add("founder")
        self.teammate = people.add("teammate")
        self.members = [self.founder, self.teammate]
        self.rules: list[str] = []

    def steps(self) -> list[Callable[[], None]]:
        return [self.join, self.rename, self.transfer, self.move, self.read, self.hand_over]

    def join(self) -> None:
        """a teammate joins, and each is briefed with the other's rule"""
        self.create_repository()
        self.founder.clone(self.url()).start_team()
        self.teach(self.founder, "Deploy with make ship.")
        joined = self.teammate.clone(self.url()).folklore("team", "join", "--yes")
        assert "as teammate: 1 lesson, 2 members" in joined, joined
        self.teach(self.teammate, "Install packages with pnpm.")
        self.expect_all_briefed()
        branches = self.server.api("GET", f"/repos/{self.repository}/branches")
        assert [branch["name"] for branch in branches] == ["main"], branches

    def rename(self) -> None:
        """the repository is renamed, and the members change their remotes one after the other"""
        self.repository = self.server.api("PATCH", f"/repos/{self.repository}", name="store")["full_name"]
        self.founder.git("remote", "set-url", "origin", self.url())
        # A changed remote could be a fork, so the user is asked to confirm it.
        _, notices = converse(self.founder)
        assert any("team join" in notice for notice in notices), notices
        self.founder.folklore("team", "join", "--yes")
        expect_conversation(self.founder, self.rules)
        self.teach(self.founder, "Write migrations in plain SQL.")
        # Gitea still answers at the former name.
        self.expect_all_briefed()
        self.change_remote(self.teammate)
        self.teach(self.teammate, "Keep prices in cents.")
        self.expect_all_briefed()

    def transfer(self) -> None:
        """the repository goes to another owner"""
        buyer = self.people.account("holding")
        self.server.api("POST", "/orgs", username=buyer)
        self.repository = self.server.api("POST", f"/repos/{self.repository}/transfer", new_owner=buyer)["full_name"]
        assert self.repository == f"{buyer}/store", self.repository
        self.change_remote(self.founder)
        self.change_remote(self.teammate)
        self.teach(self.teammate, "Log in JSON lines.")
        self.expect_all_briefed()

    def move(self) -> None:
        """the branches move to a second server, the old repository is deleted, and a newcomer joins"""
        former_server, former_repository = self.server, self.repository
        copy = str(self.founder.home / "copy.git")
        self.founder.git("clone", "--bare", self.url(), copy)
        self.server = self.people.servers[1]
        self.repository = f"{self.people.account('platform')}/storefront"
        self.create_repository()
        self.founder.git("--git-dir", copy, "push", "--mirror", self.url())
        former_server.api("DELETE", f"/repos/{former_repository}")
        self.change_remote(self.founder, "--move")
        self.change_remote(self.teammate)
        self.teach(self.teammate, "Name feature flags after their tickets.")
        self.members.append(self.newcomer("newcomer", "write"))
        self.expect_all_briefed()
        for member in self.members:
            assert member.mailbox()["remote"] == self.url(), member.mailbox()

    def read(self) -> None:
        """someone who cannot push follows the team, without an error or a notice"""
        reader = self.newcomer("reader", "read")
        assert reader.run("git", "push", "origin", "HEAD:refs/heads/other").returncode != 0
        self.teach(self.founder, "Store times in UTC.")
        reader.folklore("team", "sync")
        expect_conversation(reader, self.rules)
        reader.folklore("doctor")

    def hand_over(self) -> None:
        """the founder hands the team over and is gone, and the new owner removes a member"""
        newcomer = self.members.pop()
        self.founder.folklore("team", "owner", "teammate", "--hand-over")
        refused = self.founder.run(self.founder.program, "team", "remove", "newcomer")
        assert refused.returncode != 0, f"the former owner removed a member: {refused.stdout}"
        self.founder.stop()
        self.members.remove(self.founder)
        self.teammate.folklore("team", "sync")
        self.teammate.folklore("team", "remove", "newcomer")
        self.teach(self.teammate, "Review every schema change.")
        self.members.append(self.newcomer("successor", "write"))
        self.expect_all_briefed()
        roles = {member["name"]: member["status"] for member in self.members[-1].mailbox()["members"]}
        assert roles == {"founder": "member", "teammate": "owner", "newcomer": "removed", "successor": "member"}, roles
        assert "removed" in newcomer.folklore("team", "sync", code=1)
        lessons = self.members[-1].folklore("list", "--author", "founder")
        assert self.rules[0].rstrip(".") in lessons, lessons

    def url(self) -> str:
        return self.server.url(self.repository, self.people.transport)

    def create_repository(self) -> None:
        organisation, name = self.repository.split("/")
        self.server.api("POST", "/orgs", username=organisation)
        self.server.api("POST", f"/orgs/{organisation}/repos", name=name, private=True)
        for member in self.members:
            self.grant(member, "write")

    def grant(self, machine: Machine, permission: str) -> None:
        account = self.people.account(machine.home.name)
        self.server.api("PUT", f"/repos/{self.repository}/collaborators/{account}", permission=permission)

    def newcomer(self, name: str, permission: str) -> Machine:
        machine = self.people.add(name)
        self.grant(machine, permission)
        machine.clone(self.url()).folklore("team", "join", "--yes")
        expect_conversation(machine, self.rules)
        return machine

    def change_remote(self, member: Machine, *options: str) -> None:
        member.git("remote", "set-url", "origin", self.url())
        member.folklore("team", "join", "--yes", *options)
        expect_conversation(member, self.rules)

    def teach(self, member: Machine, rule: str) -> None:
        member.folklore("teach", rule)
        member.folklore("team", "sync")
        self.rules.append(rule)

    def expect_all_briefed(self) -> None:
        for member in self.members:
            member.folklore("team", "sync")
            expect_conversation(member, self.rules)

//! A release's playbooks with their history and waiting lines, and its writer's kept runs and queued jobs.

use std::fs;

use folklore_tests::{Node, PATIENCE, files, model::Model, node::text, until};
use serde_json::json;

use super::{
    RELEASES_WITH_PLAYBOOKS, assert_same_answers, dial, fixtures, fleet::start_with_model, recorded, refresh_grades,
    rules::finish_jobs, unpack,
};

struct Agent {
    system_prompt: &'static str,
    tools: [&'static str; 2],
}

const CLERK: Agent = Agent {
    system_prompt: "You answer questions about a boatyard's repairs from its database.",
    tools: ["list_tables", "run_query"],
};
const DOCKER: Agent = Agent {
    system_prompt: "You launch and haul out boats at the slip, one crane at a time.",
    tools: ["book_crane", "launch_boat"],
};
/// The two sites' concurrent additions to one part.
const OWNERS_LINE: &str = "Do both in one turn.";
const MEMBERS_LINE: &str = "Book it for the whole tide.";
const WAITING_LINE: &str = "Bill the work to account 44718820.";

/// The runs behind the undone version keep their times, because the database names them by those as set aside.
fn refresh_grades_in_use(node: &Node) {
    let mut undone = files::contents(&node.data().join("hooks/runs")).unwrap_or_default();
    undone.retain(|(_, bytes)| files::find(bytes, b"bilge").is_some());
    refresh_grades(node);
    for (path, bytes) in undone {
        fs::write(path, bytes).unwrap();
    }
}

/// The stopped home of the `owner` or the `member`.
fn site(release: &str, name: &str) -> Node {
    let node = Node::unmade(name);
    unpack(release, "playbooks.tar.gz", node.scratch());
    refresh_grades_in_use(&node);
    node
}

fn restored_owner(release: &str) -> Node {
    let node = Node::unmade("restored");
    node.json(["restore", fixtures().join(release).join("playbooks.backup").to_str().unwrap()]);
    refresh_grades_in_use(&node);
    node
}

/// What a new run of the agent gets for a task that has no word of any lesson.
fn briefing(node: &Node, agent: &Agent) -> String {
    briefing_as(node, agent, None)
}

fn briefing_as(node: &Node, agent: &Agent, name: Option<&str>) -> String {
    let tools = agent.tools.map(|name| json!({"type": "function", "function": {"name": name}}));
    let begin = json!({"task": "Hello!", "bank": "fleet", "tags": ["project:gateway"], "agent_name": name,
        "system_prompt": agent.system_prompt, "tools": tools});
    let run = text(&node.http().post("begin", &begin).1["run"]);
    let (status, reply) = node.http().post("context", &json!({"run": run, "query": "Hello!", "project": "gateway"}));
    assert_eq!(status, 200, "{reply}");
    text(&reply["text"])
}

/// The clerk gets the restored and the edited part, but nothing that was undone, removed, held or left waiting.
fn assert_clerks_playbook(node: &Node) {
    let given = briefing(node, &CLERK);
    for line in ["Repairs are in one table", "ten parts at a time", "One query is enough"] {
        assert_eq!(given.matches(line).count(), 1, "{line}: {given}");
    }
    for line in ["twice, to be sure", "all parts at once", "berths", "rm -rf", WAITING_LINE, "book_crane"] {
        assert!(!given.contains(line), "{line}: {given}");
    }
}

#[test]
fn the_site_and_its_backup_open_whole() {
    for release in RELEASES_WITH_PLAYBOOKS {
        for mut node in [site(release, "owner"), restored_owner(release)] {
            // The second start reads what this build wrote when it closed the home.
            for _ in 0..2 {
                node.up();
                // The open run has been idle since, so it ends and adds a job. The last test below runs them all.
                assert_same_answers(release, "playbooks-owner.jsonl", &node, |query| query["args"] != json!(["jobs"]));
                assert_clerks_playbook(&node);
                assert!(briefing(&node, &DOCKER).contains(OWNERS_LINE));
                node.stop();
            }
        }
    }
}

#[test]
fn playbooks_stay_with_their_agents_when_those_get_names() {
    for release in RELEASES_WITH_PLAYBOOKS {
        let mut node = site(release, "owner");
        node.up();
        let launching = text(&recorded(release, "playbooks.jsonl")[0]["owner_launching"]);
        let generated = text(&node.json(["show", &launching])["agent_name"]);
        node.json(["rename-agent", &generated, "docker"]);
        let rewritten = Agent { system_prompt: "Work the slip.", tools: ["lift", "lower"] };
        for (agent, name) in [(&DOCKER, None), (&rewritten, Some("docker"))] {
            let given = briefing_as(&node, agent, name);
            assert!(given.contains(OWNERS_LINE) && !given.contains("One query is enough"), "{given}");
        }
        for agent in [&CLERK, &rewritten] {
            let given = briefing_as(&node, agent, Some("clerk"));
            assert!(given.contains("One query is enough") && !given.contains(OWNERS_LINE), "{given}");
        }
    }
}

#[test]
fn sites_that_were_apart_give_both_versions_of_a_part_once_they_meet() {
    for release in RELEASES_WITH_PLAYBOOKS {
        let [mut owner, mut member] = ["owner", "member"].map(|name| site(release, name));
        owner.reserve_peer_port();
        owner.up();
        dial(&mut member, &owner);
        member.up();
        for node in [&owner, &member] {
            until("both versions", PATIENCE, || {
                let given = briefing(node, &DOCKER);
                (given.contains(OWNERS_LINE) && given.contains(MEMBERS_LINE)).then_some(())
            });
            assert_clerks_playbook(node);
        }
    }
}

#[test]
fn the_bundle_brings_the_member_the_owners_version() {
    for release in RELEASES_WITH_PLAYBOOKS {
        let mut member = site(release, "member");
        member.up();
        assert!(!briefing(&member, &DOCKER).contains(OWNERS_LINE));
        member.json(["bundle", "read", fixtures().join(release).join("playbooks.bundle").to_str().unwrap()]);
        assert!(briefing(&member, &DOCKER).contains(OWNERS_LINE));
    }
}

#[test]
fn a_waiting_line_can_be_approved_and_an_undone_version_restored() {
    for release in RELEASES_WITH_PLAYBOOKS {
        let mut owner = site(release, "owner");
        owner.up();
        let review = owner.json(["review"]);
        let waiting = review["lessons"].as_array().unwrap().iter().find(|it| text(&it["text"]).contains(WAITING_LINE));
        owner.json(["approve", &text(&waiting.unwrap()["id"])]);
        owner.json(["edit", &text(&recorded(release, "playbooks.jsonl")[0]["undone"]), "--restore", "--yes"]);
        let given = briefing(&owner, &CLERK);
        assert!(given.contains(WAITING_LINE) && given.contains("twice, to be sure"), "{given}");
        assert!(!given.contains("Repairs are in one table"), "{given}");
        let mut from_its_lesson = given.lines().skip_while(|line| !line.contains("One query is enough"));
        assert!(from_its_lesson.nth(1).is_some_and(|line| line.contains(WAITING_LINE)), "{given}");
    }
}

#[test]
fn the_writer_reads_the_queued_runs_and_the_one_that_was_open_beside_the_kept_ones() {
    for release in RELEASES_WITH_PLAYBOOKS {
        for mut node in [site(release, "owner"), restored_owner(release)] {
            let model = Model::scripted(|_| json!({"operations": []}).to_string());
            start_with_model(&mut node, &model);
            finish_jobs(&node);
            node.json(["end", "fender", "--outcome", "failure"]);
            node.json(["jobs", "retry", "attempts"]);
            finish_jobs(&node);

            let prompts = model.prompts().concat();
            for passage in
                ["See to the davit.", "See to the engine.", "See to the fender.", "anchor.", CLERK.system_prompt]
            {
                assert!(prompts.contains(passage), "{passage} is not in {prompts}");
            }
            assert!(!prompts.contains("bilge"), "the runs behind the undone version are read: {prompts}");
        }
    }
}

/// The files of the writer's runs are back beside the run log's entries, as if the daemon had been killed before it
/// deleted them. The jobs' inputs are rewritten in between, so they may be of either kind.
#[test]
fn an_interrupted_move_into_the_run_log_is_repeated_and_doubles_no_run() {
    let prompts_after = |restored: &[&str]| {
        let mut node = site(RELEASES_WITH_PLAYBOOKS[0], "owner");
        let old_files = restored.iter().flat_map(|folder| files::contents(&node.data().join(folder)).unwrap());
        let old_files = Vec::from_iter(old_files);
        node.up();
        node.stop();
        assert!(!node.data().join("episodes/attempts").exists());
        for (path, bytes) in old_files {
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, bytes).unwrap();
        }
        let model = Model::scripted(|_| json!({"operations": []}).to_string());
        start_with_model(&mut node, &model);
        finish_jobs(&node);
        let logs = files::contents(&node.data().join("hooks/runs")).unwrap();
        let cases = logs.iter().map(|(_, bytes)| String::from_utf8_lossy(bytes).matches(r#"{"case":"#).count());
        (cases.sum::<usize>(), model.prompts())
    };
    let uninterrupted = prompts_after(&[]);
    assert!(uninterrupted.0 > 0 && !uninterrupted.1.is_empty());
    assert_eq!(prompts_after(&["episodes/attempts"]), uninterrupted);
    assert_eq!(prompts_after(&["episodes/attempts", "episodes/digests"]), uninterrupted);
}

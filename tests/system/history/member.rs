//! A node without links, whose records a test carries to other nodes in any order.

use std::{
    collections::BTreeSet,
    sync::atomic::{AtomicU32, Ordering},
};

use folklore_tests::{Node, node::text};
use serde_json::{Value, json};

const BUNDLE_HEADER: &[u8] = b"folklore bundle 1\n";
const CHECKSUM_BYTES: usize = 32;
pub const PROJECT: &str = "example.com/acme/depot";

/// A signed record and the lesson that it teaches, as a bundle has them.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Record([Vec<u8>; 2]);

impl Record {
    pub fn contains(&self, text: &str) -> bool {
        self.0.iter().any(|bytes| bytes.windows(text.len()).any(|window| window == text.as_bytes()))
    }
}

pub struct Member {
    pub node: Node,
    pub bank: String,
}

/// An owner and invited members, who all know of each other.
pub fn team<const N: usize>(names: [&str; N]) -> [Member; N] {
    let mut nodes = names.map(Node::unmade);
    let mut tickets = Vec::new();
    if N > 1 {
        // Only a node that listens issues tickets.
        nodes[0].up();
        tickets
            .extend(names[1..].iter().map(|name| text(&nodes[0].json(["bank", "invite", "--name", name])["ticket"])));
        nodes[0].stop();
    }
    for node in &mut nodes {
        node.up_args.push("--no-listen".into());
        node.up();
    }
    let bank = nodes[0].default_bank();
    let members = nodes.map(|node| Member { node, bank: bank.clone() });
    for (member, ticket) in members[1..].iter().zip(&tickets) {
        member.node.json(["bank", "join", ticket]);
        member.receive(&members[0].records());
    }
    meet(&members.each_ref());
    members
}

/// Gives each of `members` the records of all.
pub fn meet(members: &[&Member]) {
    let held: Vec<Vec<Record>> = members.iter().map(|member| member.records()).collect();
    for (member, own) in members.iter().zip(&held) {
        let mut seen = BTreeSet::from_iter(own);
        let missing: Vec<Record> = held.iter().flatten().filter(|record| seen.insert(*record)).cloned().collect();
        member.receive(&missing);
    }
}

impl Member {
    #[track_caller]
    pub fn call(&self, route: &str, request: &Value) -> Value {
        let (status, reply) = self.node.http().post(route, request);
        assert_eq!(status, 200, "{route} {request}: {reply}");
        reply
    }

    /// Teaches as an agent does. `more` has further fields of the request.
    #[track_caller]
    pub fn teach(&self, phrase: &str, content: &str, more: Value) -> Value {
        let mut request = json!({"bank": self.bank, "project": PROJECT, "when": [phrase], "content": content});
        request["evidence"] = json!({"agent": "mcp"});
        request.as_object_mut().unwrap().extend(more.as_object().cloned().unwrap_or_default());
        self.call("teach", &request)
    }

    /// Returns the lesson's id.
    #[track_caller]
    pub fn note(&self, phrase: &str, content: &str, replaced: &[&str]) -> String {
        text(&self.teach(phrase, content, json!({"supersedes": replaced}))["id"])
    }

    /// What an agent is given for a failure that has `phrase`.
    pub fn advice(&self, phrase: &str) -> String {
        let request =
            json!({"bank": self.bank, "project": PROJECT, "query": format!("Error: {phrase}"), "error": true, "k": 3});
        text(&self.call("context", &request)["text"])
    }

    pub fn briefing(&self) -> String {
        text(&self.call("context", &json!({"bank": self.bank, "project": PROJECT, "query": "Add a page"}))["text"])
    }

    /// Has a conversation meet `phrase` until it is given nothing new. Returns what `why` says about it.
    pub fn explain(&self, project: &str, phrase: &str) -> Value {
        static NEXT: AtomicU32 = AtomicU32::new(0);
        let session = format!("session-{}", NEXT.fetch_add(1, Ordering::Relaxed));
        let origin = json!({"agent": "claude-code", "session": session, "project": project, "bank": self.bank});
        let kind = json!({"type": "tool", "action": "make check", "observation": format!("<returncode>1</returncode>\n{phrase}")});
        for event in 1.. {
            let reply = self.call("hook", &json!({"id": event.to_string(), "origin": origin, "kind": kind}));
            if !reply["context"].as_str().is_some_and(|context| context.contains("BEGIN FOLKLORE")) {
                break;
            }
        }
        self.call("hook/why", &json!({"project": project}))["conversation"].take()
    }

    pub fn state(&self, id: &str) -> String {
        text(&self.node.show(id)["standing"]["state"])
    }

    /// The id and kind of conflict of each lesson that `review` lists for one.
    pub fn conflicts(&self) -> Vec<(String, String)> {
        let queue = self.call("review", &json!({"limit": 1000}));
        let parties = queue["lessons"].as_array().unwrap().iter().filter(|item| item["conflict"].is_object());
        let mut parties: Vec<_> = parties.map(|item| (text(&item["id"]), text(&item["conflict"]["kind"]))).collect();
        parties.sort();
        parties
    }

    pub fn records(&self) -> Vec<Record> {
        let request = json!({"bank": self.bank}).to_string();
        let bundle = self.node.http().post_bytes("bundle/write", "application/json", request.as_bytes());
        let data = zstd::decode_all(&bundle[BUNDLE_HEADER.len()..bundle.len() - CHECKSUM_BYTES]).unwrap();
        let mut entries = Vec::new();
        let mut rest = &data[..];
        while let Some((length, tail)) = rest.split_first_chunk() {
            let (entry, tail) = tail.split_at(u32::from_le_bytes(*length) as usize);
            entries.push(entry.to_vec());
            rest = tail;
        }
        // The first entry is the bank's id, and the last one is empty.
        entries[1..].as_chunks().0.iter().cloned().map(Record).collect()
    }

    pub fn receive(&self, records: &[Record]) {
        let bank: Vec<u8> = (0..32).map(|at| u8::from_str_radix(&self.bank[2 * at..][..2], 16).unwrap()).collect();
        let mut data = Vec::new();
        for entry in [&bank].into_iter().chain(records.iter().flat_map(|record| &record.0)).chain([&Vec::new()]) {
            data.extend((entry.len() as u32).to_le_bytes());
            data.extend(entry);
        }
        let mut bundle = [BUNDLE_HEADER, &zstd::encode_all(&data[..], 1).unwrap()].concat();
        bundle.extend(blake3::hash(&bundle).as_bytes());
        let report = self.node.http().post_bytes("bundle/read", "application/vnd.folklore.bundle", &bundle);
        let report: Value = serde_json::from_slice(&report).unwrap();
        assert_eq!([&report["declined"], &report["invalid"]], [0, 0], "{report}");
    }
}

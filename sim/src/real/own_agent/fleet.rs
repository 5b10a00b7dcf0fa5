//! The sites of one arm, and the links between them.
//!
//! A partition blocks peers at both ends. The link emulator would add TCP's waits, which count in seconds and not in
//! tasks.

use std::{collections::BTreeSet, fs, path::Path, sync::atomic::AtomicBool, time::Duration};

use serde_json::{Value, json};

use super::{
    error::Result,
    journal::Learning,
    plan::{AgentArm, AgentStudy},
    site::{Home, JoinMode, PATIENCE, Site, wait_until},
};

/// A node of a larger fleet keeps links to only some members.
const MET_SITES: usize = 4;

pub(super) struct Fleet<'a> {
    study: &'a AgentStudy,
    arm: AgentArm,
    stop: &'a AtomicBool,
    sites: Vec<Site>,
    /// The pairs of sites that block each other, the later site first.
    blocked: BTreeSet<(usize, usize)>,
}

/// Stops what a killed experiment has left running in `folder`.
pub(super) fn stop_leftovers(program: &Path, folder: &Path) {
    for site in fs::read_dir(folder.join("sites")).into_iter().flatten().flatten() {
        drop(Home { program: program.to_owned(), path: site.path().join("home") });
    }
}

impl<'a> Fleet<'a> {
    pub fn new(study: &'a AgentStudy, arm: AgentArm, stop: &'a AtomicBool) -> Self {
        Self { study, arm, stop, sites: Vec::new(), blocked: BTreeSet::new() }
    }

    /// Sets the sites up in `folder`, or starts them again if `position` tasks are done.
    pub fn start(&mut self, program: &Path, folder: &Path, position: usize) -> Result {
        let count = match self.arm {
            AgentArm::None => 0,
            AgentArm::Central => 1,
            AgentArm::Isolated | AgentArm::Folklore => self.study.sites.len(),
        };
        for (index, name) in self.study.sites.iter().enumerate().take(count) {
            let home = Home { program: program.to_owned(), path: folder.join("sites").join(name).join("home") };
            let entry = match self.sites.first() {
                _ if position > 0 => JoinMode::Resume,
                Some(first) if self.arm == AgentArm::Folklore => {
                    let invitation = first.post("bank/invite", &json!({ "bank": "fleet", "max_uses": 1 }))?;
                    JoinMode::Join { ticket: invitation["ticket"].as_str().unwrap_or_default().to_owned() }
                }
                _ => JoinMode::Init,
            };
            if position > 0 && self.arm == AgentArm::Folklore {
                // A restart forgets the blocks. The others must refuse this site before it can dial them.
                let node = home.node()?;
                for earlier in (0..index).filter(|earlier| !self.study.are_connected(position, *earlier, index)) {
                    self.sites[earlier].post("block", &json!({ "peer": node, "blocked": true }))?;
                }
            }
            self.sites.push(Site::start(home, &entry, &self.study.fleet, self.stop)?);
        }
        if position > 0 {
            self.set_links(position)?;
        }
        self.settle_all()
    }

    /// Cuts and heals links for the task at `position`, and lets the sites catch up.
    pub fn advance(&mut self, position: usize) -> Result {
        if self.set_links(position)? { self.settle_all() } else { Ok(()) }
    }

    /// Returns whether any link has changed.
    fn set_links(&mut self, position: usize) -> Result<bool> {
        if self.arm != AgentArm::Folklore {
            return Ok(false);
        }
        let pairs = (0..self.sites.len()).flat_map(|one| (0..one).map(move |other| (one, other)));
        let cut: BTreeSet<_> = pairs.filter(|(one, other)| !self.study.are_connected(position, *one, *other)).collect();
        // New cuts come first, or a lesson could cross between two partitions.
        for pair @ &(one, other) in cut.difference(&self.blocked).chain(self.blocked.difference(&cut)) {
            for (site, peer) in [(one, other), (other, one)] {
                let request = json!({ "peer": self.sites[peer].node, "blocked": cut.contains(pair) });
                self.sites[site].post("block", &request)?;
            }
        }
        let has_changed = cut != self.blocked;
        self.blocked = cut;
        Ok(has_changed)
    }

    /// The index of the site whose gateway the agent at `site` uses, if it has any memory.
    pub fn serving(&self, position: usize, site: usize) -> Option<usize> {
        match self.arm {
            AgentArm::None => None,
            AgentArm::Central => self.study.are_connected(position, site, 0).then_some(0),
            AgentArm::Isolated | AgentArm::Folklore => Some(site),
        }
    }

    pub fn site(&self, index: usize) -> &Site {
        &self.sites[index]
    }

    /// The sites that sync with the one at `index`, itself included.
    fn group_of(&self, index: usize) -> Vec<&Site> {
        let is_linked = |other: usize| {
            other == index
                || (self.arm == AgentArm::Folklore && !self.blocked.contains(&(index.max(other), index.min(other))))
        };
        (0..self.sites.len()).filter(|other| is_linked(*other)).map(|other| &self.sites[other]).collect()
    }

    fn settle_all(&self) -> Result {
        for (index, site) in self.sites.iter().enumerate() {
            let group = self.group_of(index);
            // Sites must know each other before the one that has introduced them is cut off.
            let has_met = || {
                site.post("sync", &json!({}))?;
                let status = site.get("status")?;
                let peers = status["peers"].as_array().into_iter().flatten();
                Ok(peers.filter(|peer| peer["connected"] == true).count() + 1 >= group.len().min(MET_SITES))
            };
            if group.len() > 1 && !wait_until(self.stop, PATIENCE, has_met)? {
                return Err(site.failure("it does not reach the other sites"));
            }
        }
        (0..self.sites.len()).try_for_each(|index| self.settle(index))
    }

    /// Waits until a site's writer has no job, and the sites that it reaches can all recall the same lessons.
    pub fn settle(&self, index: usize) -> Result {
        let site = &self.sites[index];
        let mut blockage = None;
        let mut is_written = || {
            let queue = site.get("jobs")?;
            if queue["held_tasks"].as_u64().unwrap_or(0) > 0 {
                // That wait counts in seconds, so it would let the model's speed decide when lessons come.
                return site.post("jobs/retry", &json!({ "id": "attempts" })).map(|_| false);
            }
            blockage = queue["error"].as_str().map(str::to_owned);
            Ok(queue["waiting"] == 0 || blockage.is_some())
        };
        // A slow model has no limit. One that fails gets some time for its retries.
        wait_until(self.stop, Duration::MAX, &mut is_written)?;
        if let Some(error) = blockage
            && !wait_until(self.stop, PATIENCE, || Ok(site.get("jobs")?["waiting"] == 0))?
        {
            return Err(site.failure(format!("no lessons are written: {error}")));
        }
        let group = self.group_of(index);
        let is_level = || {
            let statuses = group.iter().map(|site| site.get("status")).collect::<Result<Vec<_>>>()?;
            let is_indexed = |status: &Value| status["reranking"]["waiting"].as_u64().unwrap_or(0) == 0;
            Ok(statuses.iter().all(|status| is_indexed(status) && contents(status) == contents(&statuses[0])))
        };
        if wait_until(self.stop, PATIENCE, is_level)? { Ok(()) } else { Err(site.failure("its peers do not catch up")) }
    }

    pub fn learning(&self) -> Result<Learning> {
        let mut learning = Learning::default();
        // Several sites can hold one lesson.
        let mut held = BTreeSet::new();
        for site in &self.sites {
            let queue = site.get("jobs")?;
            learning.failed_jobs += queue["failed"].as_u64().unwrap_or(0);
            learning.waiting_lessons += queue["waiting_lessons"].as_u64().unwrap_or(0);
            let dangerous = site.get("hook/held")?;
            let unapproved = dangerous["lessons"].as_array().into_iter().flatten().filter(|it| it["approved"] == false);
            held.extend(unapproved.map(|lesson| lesson["id"].to_string()));
            let lessons = contents(&site.get("status")?).and_then(|(_, lessons)| lessons.as_u64());
            learning.lessons = learning.lessons.max(lessons.unwrap_or(0));
        }
        learning.waiting_lessons += held.len() as u64;
        Ok(learning)
    }
}

/// The root and the number of lessons of the fleet's bank.
fn contents(status: &Value) -> Option<(&Value, &Value)> {
    let bank = status["banks"].as_array()?.iter().find(|bank| bank["default"] == true)?;
    Some((&bank["held_root"], &bank["lessons"]))
}

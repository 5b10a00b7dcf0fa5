//! Answers `mistakes` from the ledger, the lessons and the members' presence.

use std::collections::{BTreeMap, BTreeSet};

use folklore_api::{self as api, ApiResult, MemberState, MistakeCounts, MistakeState, TimeMs};
use folklore_banks::SiteNames;
use folklore_fixes::tags::PROJECT_PREFIX;
use folklore_ingest::lines;
use folklore_mistakes::{Ledger, Mistake, MistakeAgent, Mistakes};
use folklore_privacy::redacted;
use folklore_protocol::{AuthorId, BankId};
use folklore_recall::{self as recall, Exposure, MistakeId, Sightings, line_body};
use folklore_scope::{Environment, environment};
use folklore_store::{example::agent::are_same_name, storage::bank::BankInfo};

use super::unresolved;
use crate::{Services, questions};

const MAX_LISTED_RUNS: usize = 20;
const MAX_LISTED_FEEDBACK: usize = 50;
/// A site that uses a git mailbox has reported lately if it has checked in within this time.
const MAILBOX_LAG_MS: u64 = 24 * 3_600_000;

struct Reporter<'a> {
    services: &'a Services,
    mistakes: &'a Mistakes,
    bank: &'a BankInfo,
    names: SiteNames<'a>,
    request: &'a api::MistakesRequest,
    /// Whether the caller may learn about this site's runs.
    shows_runs: bool,
}

impl Services {
    pub fn mistakes(&self, request: &api::MistakesRequest, shows_runs: bool) -> ApiResult<api::MistakesReport> {
        let bank = self.banks.resolve(request.bank.as_deref())?;
        let reporter = Reporter::new(self, &bank, request, shows_runs);
        let ledger = reporter.mistakes.ledger(&bank.id)?;
        Ok(api::MistakesReport {
            bank: self.banks.label(&bank),
            environment: self.banks.view.environment.name().map(String::from),
            mistakes: reporter.list(&ledger)?,
            questions: reporter.questions()?,
            unused_feedback: reporter.unused_feedback()?,
            undelivered: reporter.undelivered()?,
            sites: reporter.sites(&ledger)?,
            warnings: reporter.warnings(),
        })
    }
}

/// A bank's mistakes in the caller's environment, without any run.
pub(super) fn all_mistakes(services: &Services, bank: &BankInfo) -> ApiResult<Vec<api::MistakeInfo>> {
    let request = api::MistakesRequest::default();
    let reporter = Reporter::new(services, bank, &request, false);
    reporter.list(&reporter.mistakes.ledger(&bank.id)?)
}

impl<'a> Reporter<'a> {
    fn new(services: &'a Services, bank: &'a BankInfo, request: &'a api::MistakesRequest, shows_runs: bool) -> Self {
        let names = SiteNames::new(&services.banks, bank);
        Self { services, mistakes: &services.lesson_writer.mistakes, bank, names, request, shows_runs }
    }

    fn list(&self, ledger: &Ledger) -> ApiResult<Vec<api::MistakeInfo>> {
        let selected = ledger.mistakes.iter().filter(|it| self.selects(it));
        let with_held_fix = questions::mistakes_with_held_fix(self.services)?;
        let mut listed = selected.map(|it| self.describe(it, &with_held_fix)).collect::<ApiResult<Vec<_>>>()?;
        listed.sort_by_key(|it| it.state);
        Ok(listed)
    }

    fn questions(&self) -> ApiResult<Vec<api::Question>> {
        if !self.shows_runs {
            return Ok(Vec::new());
        }
        let mut listed = questions::list(self.services)?;
        listed.retain(|it| {
            let is_of_agent = |wanted: &String| it.agent.as_ref().is_some_and(|name| are_same_name(name, wanted));
            it.bank.parse::<BankId>().is_ok_and(|bank| self.services.ingest.is_same_bank(&self.bank.id, &bank))
                && Environment::of_project(&it.project) == self.services.banks.view.environment
                && self.request.agent.as_ref().is_none_or(is_of_agent)
        });
        Ok(listed)
    }

    fn selects_agent(&self, agent: &MistakeAgent) -> bool {
        let agents = &self.services.ingest.library().agents;
        agent.environment() == self.services.banks.view.environment
            && self.request.agent.as_ref().is_none_or(|name| agents.is_called(&agent.tags(), name))
    }

    fn selects(&self, mistake: &Mistake) -> bool {
        let is_wanted = |wanted: &String| {
            let words = wanted.to_lowercase();
            let mut names = [mistake.name()].into_iter().chain(mistake.other_names());
            wanted.parse::<MistakeId>().is_ok_and(|id| mistake.ids.contains(&id))
                || names.any(|it| it.to_lowercase().contains(&words))
        };
        self.selects_agent(&mistake.agent) && self.request.mistake.as_ref().is_none_or(is_wanted)
    }

    fn agent_name(&self, agent: &MistakeAgent) -> Option<String> {
        self.services.ingest.library().agents.name_of(&agent.work).map(|name| redacted(&name))
    }

    fn describe(&self, mistake: &Mistake, with_held_fix: &[MistakeId]) -> ApiResult<api::MistakeInfo> {
        let total = mistake.total();
        let fix = self.mistakes.fix(&self.bank.id, mistake)?;
        let mut exposures = mistake.exposures.clone();
        if !self.mistakes.publishes_to(&self.bank.id)
            && let Some(own) = self.mistakes.exposure(mistake, &fix)
        {
            exposures.insert(self.services.banks.me, Exposure { got_ms: total.fixed_ms.unwrap_or(own.got_ms), ..own });
        }
        let sites = self.sites_of(mistake, &exposures);
        let written = self.mistakes.written_lines(mistake)?;
        let is_written = |line: &&str| written.iter().any(|old| lines::are_wordings(old, line));
        let mut fixes = Vec::new();
        for lesson in &fix.current {
            let shown = recall::redacted(lesson);
            let held = !self.mistakes.is_given(lesson);
            fixes.push(api::MistakeFix {
                id: lesson.id().to_string(),
                title: shown.title,
                lines: shown.content.lines().filter(is_written).map(|line| line_body(line).to_owned()).collect(),
                content: shown.content,
                held,
            });
        }
        let awaits_answer = with_held_fix.iter().any(|id| mistake.ids.contains(id));
        let project = mistake.agent.project.as_deref().and_then(|tag| tag.strip_prefix(PROJECT_PREFIX));
        Ok(api::MistakeInfo {
            id: mistake.id.to_string(),
            ids: mistake.ids.iter().map(ToString::to_string).collect(),
            name: mistake.name(),
            other_names: mistake.other_names(),
            agent: self.agent_name(&mistake.agent),
            project: project.map(|name| redacted(environment::split(name).0)).filter(|name| !name.is_empty()),
            state: state(&total, &fixes, awaits_answer),
            first_site: self.names.of(&mistake.first_site().unwrap_or(self.services.banks.me)),
            first_seen: TimeMs(total.first_ms),
            last_seen: TimeMs(total.last_ms),
            fixed: total.fixed_ms.map(TimeMs),
            fixes,
            counts: sites.iter().map(|site| site.counts).fold(MistakeCounts::default(), sum),
            sites,
            runs: self.runs(mistake),
        })
    }

    fn sites_of(&self, mistake: &Mistake, exposures: &BTreeMap<AuthorId, Exposure>) -> Vec<api::MistakeAtSite> {
        let mut sites = Vec::new();
        for key in BTreeSet::from_iter(mistake.sightings.keys().chain(exposures.keys())) {
            let sightings = mistake.sightings.get(key);
            let exposure = exposures.get(key);
            // A run whose feedback has shown the mistake was reviewed, with or without a grade.
            let with_fix = sightings.map_or(0, |it| it.with_fix);
            sites.push(api::MistakeAtSite {
                site: self.names.of(key),
                got_fix: exposure.map(|it| TimeMs(it.got_ms)),
                last_seen: sightings.map(|it| TimeMs(it.last_ms)),
                counts: MistakeCounts {
                    times: sightings.map_or(0, |it| it.times),
                    came_back_with_fix: with_fix,
                    came_back_without_fix: sightings.map_or(0, |it| it.without_fix),
                    runs_with_fix: exposure.map_or(0, |it| it.runs).max(with_fix),
                    reviewed_with_fix: exposure.map_or(0, |it| it.reviewed).max(with_fix),
                },
            });
        }
        sites.sort_by_key(|it| (it.got_fix.is_none(), it.got_fix));
        sites
    }

    fn runs(&self, mistake: &Mistake) -> Vec<api::MistakeRun> {
        if !self.shows_runs {
            return Vec::new();
        }
        let latest = self.mistakes.local_occurrences(&self.bank.id, mistake).into_iter().take(MAX_LISTED_RUNS);
        latest.map(|it| api::MistakeRun { run: it.run, at: TimeMs(it.at_ms), had_fix: it.had_fix }).collect()
    }

    fn unused_feedback(&self) -> ApiResult<Vec<api::UnusedFeedback>> {
        if !self.shows_runs {
            return Ok(Vec::new());
        }
        let unused = self.services.lesson_writer.unused_feedback(&self.bank.id)?.into_iter();
        let latest = unused.filter(|it| self.selects_agent(&it.agent)).take(MAX_LISTED_FEEDBACK);
        let listed = latest.map(|it| api::UnusedFeedback {
            agent: self.agent_name(&it.agent),
            run: it.run,
            at: TimeMs(it.at_ms),
            reason: it.reason,
        });
        Ok(listed.collect())
    }

    fn undelivered(&self) -> ApiResult<Vec<api::UndeliveredGrade>> {
        if !self.shows_runs {
            return Ok(Vec::new());
        }
        let Services { banks, grade_outbox, .. } = self.services;
        let mut grades = grade_outbox.list(banks)?;
        grades.retain(|it| it.environment.as_deref() == banks.view.environment.name());
        Ok(grades.into_iter().rev().take(MAX_LISTED_FEEDBACK).collect())
    }

    fn sites(&self, ledger: &Ledger) -> ApiResult<Vec<api::ReportingSite>> {
        let Services { banks, admin, .. } = self.services;
        let environment = unresolved::key(banks.view.environment);
        let own = unresolved::in_callers_environment(self.services, &self.bank.id)?;
        let site = |key: AuthorId, stale: bool, last_contact: Option<TimeMs>| {
            let published = ledger.unresolved.get(&(key, environment.clone())).copied().unwrap_or_default();
            let counts = if key == banks.me { own } else { published };
            api::ReportingSite {
                site: self.names.of(&key),
                stale,
                last_contact,
                questions: counts.questions,
                unused_feedback: counts.unused_feedback,
                waiting_corrections: counts.waiting_corrections,
                expired_corrections: counts.expired_corrections,
            }
        };
        let mut sites = BTreeMap::new();
        let health = admin.replication_health()?.banks.into_iter().find(|it| it.id == self.bank.id.to_string());
        if let Some(health) = health.filter(|_| !self.bank.is_public()) {
            for member in &health.members {
                let Ok(key) = member.id.parse::<AuthorId>() else { continue };
                let has_checked_in = member.state == MemberState::Mailbox
                    && member.last_contact.is_some_and(|at| TimeMs::now().0.saturating_sub(at.0) < MAILBOX_LAG_MS);
                sites.insert(key, site(key, !member.state.is_reachable() && !has_checked_in, member.last_contact));
            }
            // Presence may have forgotten a member whose counts the report still has.
            let roster = banks.roster(self.bank);
            let counted = ledger.mistakes.iter().flat_map(|it| it.sightings.keys().chain(it.exposures.keys()));
            for key in counted.chain(ledger.unresolved.keys().map(|(key, _)| key)) {
                if *key != banks.me && roster.may_write(key) && !roster.role(key).left {
                    let is_connected = || health.peers.iter().any(|it| it.connected && it.id == key.to_string());
                    sites.entry(*key).or_insert_with(|| site(*key, !is_connected(), None));
                }
            }
        }
        Ok([site(banks.me, false, None)].into_iter().chain(sites.into_values()).collect())
    }

    fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        if self.bank.is_public() {
            warnings.push("Mistakes are never published to a public bank, so these are only this site's.".to_owned());
        } else if self.services.ingest.catalogue().query_only(&self.bank.id).is_some() {
            warnings
                .push("This site is query-only, so it lacks the other sites' mistakes. Ask a full member.".to_owned());
        } else if self.mistakes.ledger_bank(&self.bank.id) != self.bank.id {
            warnings.push("Sites share their mistakes through the bank's first shard. Ask about that one.".to_owned());
        }
        warnings
    }
}

fn state(total: &Sightings, fixes: &[api::MistakeFix], awaits_answer: bool) -> MistakeState {
    if fixes.is_empty() && awaits_answer {
        MistakeState::FixHeld
    } else if fixes.is_empty() {
        MistakeState::Unfixed
    } else if total.with_fix > 0 {
        MistakeState::CameBack
    } else if fixes.iter().all(|fix| fix.held) {
        MistakeState::FixHeld
    } else if total.without_fix > 0 {
        MistakeState::CameBackWithoutFix
    } else {
        MistakeState::NotSeenSince
    }
}

pub(super) fn sum(one: MistakeCounts, other: MistakeCounts) -> MistakeCounts {
    MistakeCounts {
        times: one.times.saturating_add(other.times),
        came_back_with_fix: one.came_back_with_fix.saturating_add(other.came_back_with_fix),
        came_back_without_fix: one.came_back_without_fix.saturating_add(other.came_back_without_fix),
        runs_with_fix: one.runs_with_fix.saturating_add(other.runs_with_fix),
        reviewed_with_fix: one.reviewed_with_fix.saturating_add(other.reviewed_with_fix),
    }
}

//! Converts a deserialized file to a [`Scenario`]: applies defaults, resolves names, and checks keys against each other.

mod fault;

use std::collections::{BTreeMap, BTreeSet};

use folklore_protocol::MAX_POLICY_KEYS;
use toml::Value;

use super::{
    Action, Arm, BankSetup, Behaviour, Bound, Burst, Collusion, ContactSetup, Expect, FaultKind, Giving, LinkRules,
    LinkSpec, MAX_NODES, MailboxSetup, Measure, Options, PolicyChange, RuleSetup, Run, Scenario, Shift, Site,
    SiteBehaviour, Tactic, TrialSetup, Workload,
    defaults::{self, COLLUSION, MAILBOX, MEASURE, RULES, SITE, TRIALS, WORKLOAD},
    nodes,
    place::{Result, ScenarioPosition},
    schema, units,
    values::{self, Duration},
};
use crate::{
    figures,
    plant::{MailboxBug, Plant, PolicyBug},
};

/// Site names appear in every plot.
const MAX_NAME_BYTES: usize = 40;
/// Keeps a policy with all three lists within its limit.
const MAX_LISTED: usize = MAX_POLICY_KEYS / 3;
const BEFORE_THE_END: &str = "a time before the end of the run";

pub(super) fn scenario(name: &str, file: schema::File, root: &ScenarioPosition<'_>) -> Result<Scenario> {
    let run_table = file.run.ok_or_else(|| root.table_error("needs a table [run] with a `duration`"))?;
    if file.site.is_empty() {
        return Err(root.table_error("needs at least one [[site]]"));
    }
    let central_cache = run_table.central_cache.unwrap_or(false);
    let discovery = run_table.discovery.unwrap_or(false);
    let site_behaviours = site_behaviours(&file.site, &root.key("site"))?;
    let sites = sites(file.site, &root.key("site"))?;
    let run = run(run_table, &root.key("run"), &sites)?;
    let scenario = Scenario {
        name: name.into(),
        about: file.about,
        links: links(file.links, &root.key("links"), &sites)?,
        faults: root.key("fault").each(&file.fault, |table, place| fault::read(table, place, &run, &sites))?,
        workload: workload(file.workload, &root.key("workload"), &run)?,
        measure: measure(file.measure, &root.key("measure"), &run)?,
        expect: expect(file.expect, &root.key("expect"), &run, &sites, file.contacts.is_some())?,
        run,
        sites,
        options: Options::default(),
    };
    let options = Options {
        central_cache,
        agents: agents(file.agents, &root.key("agents"), &scenario.run)?,
        sites: site_behaviours,
        bank: bank(file.bank, &root.key("bank"), &scenario.sites)?,
        changes: root.key("policy").each(file.policy, |table, place| policy(table, place, &scenario))?,
        collusion: file.collusion.map(|table| collusion(table, &root.key("collusion"))).transpose()?,
        mailbox: file.mailbox.map(|table| mailbox(table, &root.key("mailbox"), &scenario)).transpose()?,
        shifts: root.key("shift").each(file.shift, |table, place| shift(table, place, &scenario.sites))?,
        discovery,
        contacts: file.contacts.map(|table| contacts(table, &root.key("contacts"), &scenario)).transpose()?,
        trials: file.trials.map(|table| trials(table, &root.key("trials"), &scenario.sites)).transpose()?,
        rules: file.rules.map(|table| RuleSetup { people_ppm: table.people.map_or(RULES.people_ppm, |it| it.0) }),
    };
    Ok(Scenario { options, ..scenario })
}

fn sites(tables: Vec<schema::Site>, place: &ScenarioPosition<'_>) -> Result<Vec<Site>> {
    let plain = format!("letters, digits, '-', '_' and '.', at most {MAX_NAME_BYTES} bytes");
    let mut names = BTreeSet::new();
    let mut total_nodes = 0;
    place.each(tables, |table, place| {
        place.key("name").require(is_plain(&table.name), &plain)?;
        let is_new = names.insert(table.name.clone());
        place.key("name").require(is_new, "unique among the sites")?;
        total_nodes += table.nodes.0;
        if total_nodes > MAX_NODES {
            return Err(place.table_error(format!("exceeds the limit of {MAX_NODES} nodes in total")));
        }
        Ok(Site {
            name: table.name,
            nodes: table.nodes.0,
            agents: table.agents.map_or(SITE.agents, |it| it.0),
            known: table.known.map_or(SITE.known, |it| it.0),
            gateways: table.gateways.map_or(SITE.gateways, |it| it.0),
            uplinks: table.uplinks.map_or(SITE.uplinks, |it| it.0),
        })
    })
}

fn site_behaviours(tables: &[schema::Site], place: &ScenarioPosition<'_>) -> Result<BTreeMap<String, SiteBehaviour>> {
    let all = place.each(tables, |table, place| {
        let mix: BTreeMap<_, _> = table.mix.iter().flatten().map(|(name, share)| (name.clone(), share.0)).collect();
        let total_ppm: u64 = mix.values().copied().map(u64::from).sum();
        place.key("mix").require(total_ppm <= 1_000_000, "shares that add up to at most 100%")?;
        Ok((table.name.clone(), SiteBehaviour { mix, misrate_ppm: table.misrate.as_ref().map(|it| it.0) }))
    })?;
    Ok(all.into_iter().filter(|(_, site)| *site != SiteBehaviour::default()).collect())
}

fn is_plain(name: &str) -> bool {
    (1..=MAX_NAME_BYTES).contains(&name.len()) && name.chars().all(|c| c.is_alphanumeric() || "-_.".contains(c))
}

fn site_index(name: &Value, place: &ScenarioPosition<'_>, sites: &[Site]) -> Result<usize> {
    place.one_of(name, sites.iter().map(|site| site.name.as_str()).zip(0..))
}

fn arm(name: &Value, place: &ScenarioPosition<'_>, arms: &[Arm]) -> Result<Arm> {
    place.one_of(name, arms.iter().map(|arm| (arm.name(), *arm)))
}

fn run(table: schema::Run, place: &ScenarioPosition<'_>, sites: &[Site]) -> Result<Run> {
    let mut arms = match &table.arms {
        Some(names) => place.key("arms").each(names, |name, place| arm(name, place, &Arm::ALL))?,
        None => Arm::ALL.to_vec(),
    };
    place.key("arms").require(!arms.is_empty(), "at least one arm")?;
    arms.sort_unstable();
    arms.dedup();
    Ok(Run {
        duration_ms: table.duration.0,
        seeds: table.seeds.map_or(defaults::SEEDS, |it| it.0),
        first_seed: table.first_seed.map_or(defaults::FIRST_SEED, |it| it.0),
        settle_ms: table.settle.map_or(defaults::SETTLE_MS, |it| it.0),
        arms,
        central: table.central.map_or(Ok(0), |name| site_index(&name, &place.key("central"), sites))?,
        plant: table.plant.map(|table| plant(table, &place.key("plant"), sites)).transpose()?,
    })
}

fn plant(table: schema::Plant, place: &ScenarioPosition<'_>, sites: &[Site]) -> Result<Plant> {
    let mut plant = place.key("bug").one_of(&table.bug, Plant::KINDS.map(|bug| (bug.name(), bug)))?;
    match &mut plant {
        Plant::DropReplies(one_in) => {
            *one_in = place.required("one_in", table.one_in)?.0;
            place.allow_only(&["bug", "one_in"])?;
        }
        Plant::AcceptWrongHash(node) | Plant::CountTwice(node) | Plant::LoseTail(node) => {
            let selector = place.required("node", table.node)?;
            *node = nodes::read_one(&selector, &place.key("node"), sites)?;
            place.allow_only(&["bug", "node"])?;
        }
        Plant::BringBackWithdrawn | Plant::SayComplete => place.allow_only(&["bug"])?,
    }
    Ok(plant)
}

fn links(table: schema::Links, place: &ScenarioPosition<'_>, sites: &[Site]) -> Result<LinkRules> {
    let within = link(table.within, defaults::WITHIN);
    let between = link(table.between, defaults::BETWEEN);
    let mut used = BTreeSet::new();
    let pairs = place.key("pair").each(table.pair, |pair, place| {
        let schema::Pair { sites: names, latency, jitter, loss, burst, rate, queue } = pair;
        let place = place.key("sites");
        let mut ends = place.each(&names, |name, place| site_index(name, place, sites))?;
        ends.sort_unstable();
        let [a, b] = ends[..] else { return Err(place.must_be(r#"two sites, such as ["a", "b"]"#)) };
        let is_new = used.insert((a, b));
        place.require(is_new, "a pair not used by an earlier [[links.pair]]")?;
        let base = if a == b { within } else { between };
        Ok((a, b, link(schema::Link { latency, jitter, loss, burst, rate, queue }, base)))
    })?;
    Ok(LinkRules { within, between, pairs })
}

/// A link that inherits from `base`.
fn link(table: schema::Link, base: LinkSpec) -> LinkSpec {
    let burst = table.burst.map(|burst| Burst {
        start_ppm: burst.start.0,
        length: burst.length.0,
        loss_ppm: burst.loss.map_or(defaults::BURST_LOSS_PPM, |it| it.0),
    });
    LinkSpec {
        latency_ms: table.latency.map_or(base.latency_ms, |it| it.0),
        jitter_ms: table.jitter.map_or(base.jitter_ms, |it| it.0),
        loss_ppm: table.loss.map_or(base.loss_ppm, |it| it.0),
        burst: burst.or(base.burst),
        rate: table.rate.map(|it| it.0).or(base.rate),
        queue_bytes: table.queue.map_or(base.queue_bytes, |it| it.0),
    }
}

fn workload(table: schema::Workload, place: &ScenarioPosition<'_>, run: &Run) -> Result<Workload> {
    let start_ms = table.start.map_or(WORKLOAD.start_ms, |it| it.0);
    place.key("start").require(start_ms < run.duration_ms, BEFORE_THE_END)?;
    Ok(Workload {
        tasks: table.tasks,
        families: table.families.map(|it| it.0),
        zipf: table.zipf.map_or(WORKLOAD.zipf, |it| it.0),
        task_every_ms: table.task_every.map_or(WORKLOAD.task_every_ms, |it| it.0),
        start_ms,
        k: table.k.map_or(WORKLOAD.k, |it| it.0),
        withdraw_ppm: table.withdraw.map_or(WORKLOAD.withdraw_ppm, |it| it.0),
        withdraw_after_ms: table.withdraw_after.map_or(WORKLOAD.withdraw_after_ms, |it| it.0),
        preload: table.preload.map_or(WORKLOAD.preload, |it| it.0),
    })
}

fn agents(table: schema::Agents, place: &ScenarioPosition<'_>, run: &Run) -> Result<Behaviour> {
    let base = Behaviour::default();
    let feedback_delay_ms = table.feedback_delay.map_or(base.feedback_delay_ms, |it| it.0);
    let expected = format!("shorter than the run's `duration`, which is {}", units::duration_text(run.duration_ms));
    place.key("feedback_delay").require(feedback_delay_ms < run.duration_ms, expected)?;
    Ok(Behaviour {
        follow_ppm: table.follow.map_or(base.follow_ppm, |it| it.0),
        rate_ppm: table.rate.map_or(base.rate_ppm, |it| it.0),
        misrate_ppm: table.misrate.map_or(base.misrate_ppm, |it| it.0),
        amend_ppm: table.amend.map_or(base.amend_ppm, |it| it.0),
        feedback_ppm: table.feedback.map_or(base.feedback_ppm, |it| it.0),
        feedback_delay_ms,
    })
}

fn bank(table: schema::Bank, place: &ScenarioPosition<'_>, sites: &[Site]) -> Result<BankSetup> {
    let base = BankSetup::default();
    Ok(BankSetup {
        public: table.public.unwrap_or(base.public),
        invited: table.invited.map_or(Ok(base.invited), |set| nodes::read(&set, &place.key("invited"), sites))?,
        author_quota: table.author_quota.map(|it| it.0),
        unvouched_quota: table.unvouched_quota.map(|it| it.0),
        defences: table.defences.unwrap_or(base.defences),
        plant: table.plant.map(|name| place.key("plant").one_of(&name, PolicyBug::NAMES)).transpose()?,
    })
}

fn policy(table: schema::Policy, place: &ScenarioPosition<'_>, scenario: &Scenario) -> Result<PolicyChange> {
    let at_ms = table.at.0;
    place.key("at").require(at_ms < scenario.run.duration_ms, BEFORE_THE_END)?;
    let action = place.key("action").one_of(&table.action, Action::NAMES)?;
    let place = place.key("nodes");
    let nodes = nodes::read(&table.nodes, &place, &scenario.sites)?;
    match action {
        Action::Admit => {}
        Action::Remove | Action::Purge => {
            place.require(!nodes.contains(&0), "nodes other than the first, which owns the bank")?;
        }
        // Naming all nodes lifts the restriction, so the policy lists none.
        Action::Readers | Action::Writers if nodes.len() == scenario.nodes() => {}
        Action::Readers | Action::Writers | Action::Curators => {
            place.require(nodes.len() <= MAX_LISTED, format!("at most {MAX_LISTED} nodes"))?;
        }
    }
    Ok(PolicyChange { at_ms, action, nodes })
}

fn collusion(table: schema::Collusion, place: &ScenarioPosition<'_>) -> Result<Collusion> {
    let tactic = table.tactic.map_or(Ok(COLLUSION.tactic), |name| place.key("tactic").one_of(&name, Tactic::NAMES))?;
    let keys = table.keys.map_or(COLLUSION.keys, |it| it.0);
    let votes = table.votes.map_or(Ok(COLLUSION.votes), |votes| values::integer(&votes, 1, keys as i64));
    let votes = votes.map_err(|expected| place.key("votes").must_be(expected))?;
    Ok(Collusion { keys, votes, tactic })
}

fn mailbox(table: schema::Mailbox, place: &ScenarioPosition<'_>, scenario: &Scenario) -> Result<MailboxSetup> {
    let host = nodes::read_one(&table.host, &place.key("host"), &scenario.sites)?;
    place.key("host").require(host != 0, "a node other than the first, which owns the bank")?;
    place.key("host").require(!scenario.hostile()[host], "a node that no fault makes hostile")?;
    Ok(MailboxSetup {
        host,
        enabled: table.enabled.unwrap_or(MAILBOX.enabled),
        every_ms: table.every.map_or(MAILBOX.every_ms, |it| it.0),
        delay_ms: table.delay.map_or(MAILBOX.delay_ms, |it| it.0),
        plant: table.plant.map(|name| place.key("plant").one_of(&name, MailboxBug::NAMES)).transpose()?,
    })
}

fn shift(table: schema::Shift, place: &ScenarioPosition<'_>, sites: &[Site]) -> Result<Shift> {
    let nodes = nodes::read(&table.nodes, &place.key("nodes"), sites)?;
    let every_ms = table.every.map_or(defaults::SHIFT_EVERY_MS, |it| it.0);
    let for_ms = table.r#for.0;
    let expected = format!("at most `every`, which is {}", units::duration_text(every_ms));
    place.key("for").require(for_ms <= every_ms, expected)?;
    Ok(Shift { nodes, at_ms: table.at.0, for_ms, every_ms })
}

fn contacts(table: schema::Contacts, place: &ScenarioPosition<'_>, scenario: &Scenario) -> Result<ContactSetup> {
    if scenario.faults.iter().any(|fault| matches!(fault.kind, FaultKind::Sybil { .. })) {
        return Err(place.table_error("has no contacts for the extra nodes of a sybil fault; use [collusion] keys"));
    }
    Ok(ContactSetup {
        file: table.file,
        interval_ms: table.interval.map(|it| it.0),
        unit_ms: table.unit.map(|it| it.0),
    })
}

fn trials(table: schema::Trials, place: &ScenarioPosition<'_>, sites: &[Site]) -> Result<TrialSetup> {
    Ok(TrialSetup {
        effect_milli: table.effect.map_or(TRIALS.effect_milli, |it| (it.0 * 1_000.0).round() as u32),
        change_at_ms: table.change_at.map(|it| it.0),
        liars: table.liars.map_or(Ok(TRIALS.liars), |set| nodes::read(&set, &place.key("liars"), sites))?,
        give: table.give.map_or(Ok(TRIALS.give), |name| place.key("give").one_of(&name, Giving::NAMES))?,
    })
}

fn measure(table: schema::Measure, place: &ScenarioPosition<'_>, run: &Run) -> Result<Measure> {
    let expected = r#"a start and end time within the run, such as ["2h", "10h"]"#;
    let during = match table.during.as_deref() {
        None => None,
        Some(&[Duration(start), Duration(end)]) if start < end && end <= run.duration_ms => Some((start, end)),
        Some(_) => return Err(place.key("during").must_be(expected)),
    };
    Ok(Measure {
        step_ms: table.step.map_or(MEASURE.step_ms, |it| it.0),
        during,
        after_ms: table.after.map_or(MEASURE.after_ms, |it| it.0),
        look_every_ms: table.look_every.map_or(MEASURE.look_every_ms, |it| it.0),
    })
}

fn expect(
    table: schema::Expect,
    place: &ScenarioPosition<'_>,
    run: &Run,
    sites: &[Site],
    has_contacts: bool,
) -> Result<Expect> {
    Ok(Expect {
        convergence: table.convergence.unwrap_or(defaults::expects_convergence(has_contacts)),
        converge_within_ms: table.converge_within.map(|it| it.0),
        bounds: place.key("bound").each(table.bound, |table, place| bound(table, place, run, sites))?,
    })
}

fn bound(table: schema::Bound, place: &ScenarioPosition<'_>, run: &Run, sites: &[Site]) -> Result<Bound> {
    if table.at_least.is_none() && table.at_most.is_none() {
        return Err(place.table_error("needs `at_least` or `at_most`"));
    }
    let is_figure = figures::is_valid(&table.figure, sites.iter().map(|site| site.name.as_str()));
    let expected = "the name of a figure from `folklore-sim figures`, with an optional @SITE suffix where supported";
    place.key("figure").require(is_figure, expected)?;
    Ok(Bound {
        figure: table.figure,
        arm: table.arm.map_or(Ok(Arm::Folklore), |name| arm(&name, &place.key("arm"), &run.arms))?,
        of: table.of.map(|name| arm(&name, &place.key("of"), &run.arms)).transpose()?,
        at_least: table.at_least.map(|it| it.0),
        at_most: table.at_most.map(|it| it.0),
        interval: table.interval.unwrap_or(false),
    })
}

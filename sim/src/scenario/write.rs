//! Writes a [`Scenario`] as a scenario file, without the keys that have their default values.

mod syntax;

use std::collections::BTreeMap;

use self::syntax::{Table, duration, list, name, node_set, number, plain, quoted, share, signed_duration, site_name};
use super::{
    Action, Arm, BankSetup, Behaviour, Bound, Burst, Collusion, ContactSetup, Expect, Fault, FaultKind, Giving,
    LinkRules, LinkSpec, MailboxSetup, Measure, Options, PolicyChange, RuleSetup, Run, Scenario, Shift, Site, Tactic,
    TrialSetup, Workload,
    defaults::{self, BETWEEN, COLLUSION, MAILBOX, MEASURE, RULES, SITE, TRIALS, WITHIN, WORKLOAD},
    nodes, units,
};
use crate::plant::{MailboxBug, Plant, PolicyBug};

pub(super) fn scenario(scenario: &Scenario) -> String {
    let options = &scenario.options;
    let sites = &scenario.sites;
    let mut text = Table::default().changed("about", scenario.about.as_str(), "", quoted).lines();
    text += &run(&scenario.run, options, sites).section("[run]");
    text.extend(sites.iter().map(|it| site(it, options).section("[[site]]")));
    text += &links(&scenario.links, sites);
    text.extend(scenario.faults.iter().map(|it| fault(it, sites).section("[[fault]]")));
    text += &workload(&scenario.workload).section_unless_empty("[workload]");
    text += &agents(options.agents).section_unless_empty("[agents]");
    text += &bank(&options.bank, sites).section_unless_empty("[bank]");
    text.extend(options.changes.iter().map(|it| policy(it, sites).section("[[policy]]")));
    text.extend(options.collusion.map(|it| collusion(it).section("[collusion]")));
    text.extend(options.mailbox.map(|it| mailbox(it, sites).section("[mailbox]")));
    text.extend(options.shifts.iter().map(|it| shift(it, sites).section("[[shift]]")));
    text.extend(options.contacts.iter().map(|it| contacts(it).section("[contacts]")));
    text.extend(options.trials.iter().map(|it| trials(it, sites).section("[trials]")));
    text.extend(options.rules.map(|it| rules(it).section("[rules]")));
    text += &measure(&scenario.measure).section_unless_empty("[measure]");
    text += &expect(&scenario.expect, options.contacts.is_some()).section_unless_empty("[expect]");
    text.extend(scenario.expect.bounds.iter().map(|it| bound(it).section("[[expect.bound]]")));
    text
}

fn run(run: &Run, options: &Options, sites: &[Site]) -> Table {
    Table::default()
        .key("duration", duration(run.duration_ms))
        .changed("seeds", run.seeds, defaults::SEEDS, plain)
        .changed("first_seed", run.first_seed, defaults::FIRST_SEED, plain)
        .changed("settle", run.settle_ms, defaults::SETTLE_MS, duration)
        .changed("arms", run.arms.as_slice(), &Arm::ALL, |arms| list(arms.iter().map(|arm| quoted(arm.name()))))
        .changed("central", run.central, 0, |site| site_name(site, sites))
        .changed("central_cache", options.central_cache, false, plain)
        .changed("discovery", options.discovery, false, plain)
        .optional("plant", run.plant.map(|bug| plant(bug, sites).inline()))
}

fn plant(plant: Plant, sites: &[Site]) -> Table {
    let table = Table::default().key("bug", quoted(plant.name()));
    match plant {
        Plant::DropReplies(one_in) => table.key("one_in", one_in),
        Plant::AcceptWrongHash(node) | Plant::CountTwice(node) | Plant::LoseTail(node) => {
            table.key("node", node_set(&[node], sites))
        }
        Plant::BringBackWithdrawn | Plant::SayComplete => table,
    }
}

fn site(site: &Site, options: &Options) -> Table {
    let behaviour = options.sites.get(&site.name).cloned().unwrap_or_default();
    Table::default()
        .key("name", quoted(&site.name))
        .key("nodes", site.nodes)
        .changed("agents", site.agents, SITE.agents, plain)
        .changed("known", site.known, SITE.known, plain)
        .changed("gateways", site.gateways, SITE.gateways, plain)
        .changed("uplinks", site.uplinks, SITE.uplinks, plain)
        .changed("mix", &behaviour.mix, &BTreeMap::new(), mix)
        .optional("misrate", behaviour.misrate_ppm.map(share))
}

fn mix(shares: &BTreeMap<String, u32>) -> String {
    shares.iter().fold(Table::default(), |table, (name, ppm)| table.key(&quoted(name), share(*ppm))).inline()
}

fn links(links: &LinkRules, sites: &[Site]) -> String {
    let mut text = Table::default()
        .changed("within", links.within, WITHIN, |spec| link(Table::default(), spec, WITHIN).inline())
        .changed("between", links.between, BETWEEN, |spec| link(Table::default(), spec, BETWEEN).inline())
        .section_unless_empty("[links]");
    for &(a, b, spec) in &links.pairs {
        let table = Table::default().key("sites", list([site_name(a, sites), site_name(b, sites)]));
        let base = if a == b { links.within } else { links.between };
        text += &link(table, spec, base).section("[[links.pair]]");
    }
    text
}

/// Adds the keys in which `link` differs from `base`.
fn link(table: Table, link: LinkSpec, base: LinkSpec) -> Table {
    let own_burst = if link.burst == base.burst { None } else { link.burst };
    let own_rate = if link.rate == base.rate { None } else { link.rate };
    table
        .changed("latency", link.latency_ms, base.latency_ms, duration)
        .changed("jitter", link.jitter_ms, base.jitter_ms, duration)
        .changed("loss", link.loss_ppm, base.loss_ppm, share)
        .optional("burst", own_burst.map(|it| burst(it).inline()))
        .optional("rate", own_rate.map(|rate| quoted(units::rate_text(rate))))
        .changed("queue", link.queue_bytes, base.queue_bytes, |bytes| quoted(units::size_text(bytes)))
}

fn burst(burst: Burst) -> Table {
    let table = Table::default().key("start", share(burst.start_ppm)).key("length", burst.length);
    table.changed("loss", burst.loss_ppm, defaults::BURST_LOSS_PPM, share)
}

fn fault(fault: &Fault, sites: &[Site]) -> Table {
    use FaultKind::*;
    let mut table = Table::default().key("kind", quoted(fault.kind.name())).key("at", duration(fault.at_ms));
    if !matches!(fault.kind, Join { .. } | Leave { .. }) {
        table = table.optional("for", fault.for_ms.map(duration));
    }
    let set = |nodes: &[usize]| node_set(nodes, sites);
    match &fault.kind {
        DropPartition { groups } | HoldPartition { groups } => partition(table, groups, sites),
        OneWay { from, to } => table.key("from", set(from)).key("to", set(to)),
        Bridge { groups, bridge } => partition(table, &padded(groups, bridge), sites).key("bridge", set(bridge)),
        Flapping { groups, down_ms, up_ms } => {
            partition(table, groups, sites).key("down", duration(*down_ms)).key("up", duration(*up_ms))
        }
        Isolate { nodes }
        | Crash { nodes }
        | Pause { nodes }
        | RestartLostWrites { nodes }
        | DiskFull { nodes }
        | Join { nodes }
        | Leave { nodes }
        | Withhold { nodes } => table.key("nodes", set(nodes)),
        RestoreOldCopy { nodes, age_ms } => table.key("nodes", set(nodes)).key("age", duration(*age_ms)),
        ClockSkew { nodes, by_ms } => table.key("nodes", set(nodes)).key("by", signed_duration(*by_ms)),
        ClockDrift { nodes, ppm } => table.key("nodes", set(nodes)).key("ppm", ppm),
        Forge { nodes, every_ms }
        | Equivocate { nodes, every_ms }
        | Flood { nodes, every_ms }
        | StaleReplay { nodes, every_ms }
        | Poison { nodes, every_ms } => {
            table.key("nodes", set(nodes)).changed("every", *every_ms, defaults::FAULT_EVERY_MS, duration)
        }
        Sybil { nodes, identities, every_ms } => table
            .key("nodes", set(nodes))
            .changed("identities", *identities, defaults::IDENTITIES, plain)
            .changed("every", *every_ms, defaults::FAULT_EVERY_MS, duration),
    }
}

fn partition(table: Table, groups: &[Vec<usize>], sites: &[Site]) -> Table {
    if groups == nodes::by_site(sites) {
        return table;
    }
    table.key("groups", list(groups.iter().map(|group| node_set(group, sites))))
}

/// A file needs two groups. If the bridge has left fewer, its own nodes fill in, and reading removes them again.
fn padded(groups: &[Vec<usize>], bridge: &[usize]) -> Vec<Vec<usize>> {
    let missing = 2_usize.saturating_sub(groups.len());
    let padding = bridge.iter().take(missing).map(|node| vec![*node]);
    groups.iter().cloned().chain(padding).collect()
}

fn workload(workload: &Workload) -> Table {
    Table::default()
        .optional("tasks", workload.tasks.as_ref().map(|path| quoted(path.to_string_lossy())))
        .optional("families", workload.families)
        .changed("zipf", workload.zipf, WORKLOAD.zipf, number)
        .changed("task_every", workload.task_every_ms, WORKLOAD.task_every_ms, duration)
        .changed("start", workload.start_ms, WORKLOAD.start_ms, duration)
        .changed("k", workload.k, WORKLOAD.k, plain)
        .changed("withdraw", workload.withdraw_ppm, WORKLOAD.withdraw_ppm, share)
        .changed("withdraw_after", workload.withdraw_after_ms, WORKLOAD.withdraw_after_ms, duration)
        .changed("preload", workload.preload, WORKLOAD.preload, plain)
}

fn agents(agents: Behaviour) -> Table {
    let base = Behaviour::default();
    Table::default()
        .changed("follow", agents.follow_ppm, base.follow_ppm, share)
        .changed("rate", agents.rate_ppm, base.rate_ppm, share)
        .changed("misrate", agents.misrate_ppm, base.misrate_ppm, share)
        .changed("amend", agents.amend_ppm, base.amend_ppm, share)
        .changed("feedback", agents.feedback_ppm, base.feedback_ppm, share)
        .changed("feedback_delay", agents.feedback_delay_ms, base.feedback_delay_ms, duration)
}

fn bank(bank: &BankSetup, sites: &[Site]) -> Table {
    let base = BankSetup::default();
    Table::default()
        .changed("public", bank.public, base.public, plain)
        .changed("invited", &bank.invited, &base.invited, |nodes| node_set(nodes, sites))
        .optional("author_quota", bank.author_quota)
        .optional("unvouched_quota", bank.unvouched_quota)
        .changed("defences", bank.defences, base.defences, plain)
        .optional("plant", bank.plant.map(|bug| name(bug, &PolicyBug::NAMES)))
}

fn policy(change: &PolicyChange, sites: &[Site]) -> Table {
    Table::default()
        .key("at", duration(change.at_ms))
        .key("action", name(change.action, &Action::NAMES))
        .key("nodes", node_set(&change.nodes, sites))
}

fn collusion(collusion: Collusion) -> Table {
    Table::default()
        .changed("tactic", collusion.tactic, COLLUSION.tactic, |tactic| name(tactic, &Tactic::NAMES))
        .changed("keys", collusion.keys, COLLUSION.keys, plain)
        .changed("votes", collusion.votes, COLLUSION.votes, plain)
}

fn mailbox(mailbox: MailboxSetup, sites: &[Site]) -> Table {
    Table::default()
        .key("host", node_set(&[mailbox.host], sites))
        .changed("enabled", mailbox.enabled, MAILBOX.enabled, plain)
        .changed("every", mailbox.every_ms, MAILBOX.every_ms, duration)
        .changed("delay", mailbox.delay_ms, MAILBOX.delay_ms, duration)
        .optional("plant", mailbox.plant.map(|bug| name(bug, &MailboxBug::NAMES)))
}

fn shift(shift: &Shift, sites: &[Site]) -> Table {
    Table::default()
        .key("nodes", node_set(&shift.nodes, sites))
        .key("at", duration(shift.at_ms))
        .changed("every", shift.every_ms, defaults::SHIFT_EVERY_MS, duration)
        .key("for", duration(shift.for_ms))
}

fn contacts(contacts: &ContactSetup) -> Table {
    let table = Table::default().key("file", quoted(contacts.file.to_string_lossy()));
    table.optional("interval", contacts.interval_ms.map(duration)).optional("unit", contacts.unit_ms.map(duration))
}

fn rules(rules: RuleSetup) -> Table {
    Table::default().changed("people", rules.people_ppm, RULES.people_ppm, share)
}

fn trials(trials: &TrialSetup, sites: &[Site]) -> Table {
    Table::default()
        .changed("effect", trials.effect_milli, TRIALS.effect_milli, |milli| number(f64::from(milli) / 1_000.0))
        .optional("change_at", trials.change_at_ms.map(duration))
        .changed("liars", trials.liars.as_slice(), &[], |nodes| node_set(nodes, sites))
        .changed("give", trials.give, TRIALS.give, |give| name(give, &Giving::NAMES))
}

fn measure(measure: &Measure) -> Table {
    Table::default()
        .changed("step", measure.step_ms, MEASURE.step_ms, duration)
        .optional("during", measure.during.map(|(start, end)| list([duration(start), duration(end)])))
        .changed("after", measure.after_ms, MEASURE.after_ms, duration)
        .changed("look_every", measure.look_every_ms, MEASURE.look_every_ms, duration)
}

fn expect(expect: &Expect, has_contacts: bool) -> Table {
    Table::default()
        .changed("convergence", expect.convergence, defaults::expects_convergence(has_contacts), plain)
        .optional("converge_within", expect.converge_within_ms.map(duration))
}

fn bound(bound: &Bound) -> Table {
    Table::default()
        .key("figure", quoted(&bound.figure))
        .changed("arm", bound.arm.name(), Arm::Folklore.name(), quoted)
        .optional("of", bound.of.map(|arm| quoted(arm.name())))
        .optional("at_least", bound.at_least.map(number))
        .optional("at_most", bound.at_most.map(number))
        .changed("interval", bound.interval, false, plain)
}

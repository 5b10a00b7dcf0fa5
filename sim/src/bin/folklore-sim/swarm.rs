//! `folklore-sim swarm`.

use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::AtomicBool},
};

use folklore_sim::{
    runner,
    swarm::{self, Found},
};

use crate::{Failure, args::SwarmArgs, find, run, say};

pub(crate) fn swarm(args: &SwarmArgs) -> Result<(), Failure> {
    let stop = Arc::new(AtomicBool::new(false));
    signal_hook::flag::register_conditional_shutdown(signal_hook::consts::SIGINT, 130, stop.clone())
        .and_then(|_| signal_hook::flag::register(signal_hook::consts::SIGINT, stop.clone()))
        .map_err(|error| Failure::Broken(format!("cannot install the Ctrl-C handler: {error}")))?;
    let last = args.first.checked_add(args.seeds).ok_or_else(|| Failure::Usage("--first is too large".into()))?;
    let bar = run::bar(args.seeds);
    let plant = args.plant;
    let fleets = args.fleets;
    let receiver = runner::in_parallel(args.first..last, find::threads(args.threads), &stop, move |seed| {
        let mut scenario = if fleets { swarm::draw_fleet(seed) } else { swarm::draw_governed(seed, None) };
        if let Some(plant) = plant {
            plant.inject(&mut scenario);
        }
        (seed, swarm::check(runner::simulate, &scenario))
    });
    let mut found: BTreeMap<u64, Found> = BTreeMap::new();
    for (seed, one) in receiver {
        bar.inc(1);
        if one.failed() {
            bar.suspend(|| eprintln!("{}", line(seed, &one, args)));
        }
        found.insert(seed, one);
    }
    bar.finish_and_clear();
    let failed: Vec<(&u64, &Found)> = found.iter().filter(|(_, one)| one.failed()).collect();
    if args.json {
        let list = failed.iter().map(|(seed, one)| {
            serde_json::json!({"seed": seed, "checks": one.names(), "violations": one.violations, "replay": again("replay", **seed, args)})
        });
        let list = serde_json::Value::from_iter(list);
        say(&format!("{}\n", serde_json::json!({"seeds": found.len(), "failed": list})));
    } else {
        say(&format!("{} of {} seeds failed\n", failed.len(), found.len()));
    }
    if failed.is_empty() { Ok(()) } else { Err(Failure::Failed) }
}

/// The one line by which a failure is seen again.
fn line(seed: u64, found: &Found, args: &SwarmArgs) -> String {
    let first = found.violations.first().map_or("", String::as_str);
    format!(
        "seed {seed} failed: {first}\n  again: {}\n  small: {}",
        again("replay", seed, args),
        again("shrink", seed, args)
    )
}

fn again(verb: &str, seed: u64, args: &SwarmArgs) -> String {
    let kind = if args.fleets { "fleet" } else { "swarm" };
    let plant = args.plant.map_or_else(String::new, |plant| format!(" --plant {}", plant.name()));
    format!("folklore-sim {verb} {kind}:{seed}{plant}")
}

//! `folklore-sim many-sites`.

use std::{collections::BTreeSet, sync::Arc};

use folklore_sim::{
    many_sites::{self, Faults, Report, Setup, Strategy},
    runner,
};

use crate::{
    Failure,
    args::{FaultName, ManySitesArgs},
    find, run, say,
};

pub(crate) fn run(args: &ManySitesArgs) -> Result<(), Failure> {
    let faults = Faults {
        partition: args.faults.contains(&FaultName::Partition),
        crashes: args.faults.contains(&FaultName::Crashes),
        silent: args.faults.contains(&FaultName::Silent),
    };
    let end = args.first.checked_add(args.seeds.into()).ok_or_else(|| Failure::Usage("--first is too large".into()))?;
    let fan_in = args.fan_in.into();
    let mut setups = Vec::new();
    for sites in BTreeSet::from_iter(args.sites.iter().copied().map(usize::from)) {
        for strategy in [Strategy::Folklore, Strategy::Baseline] {
            setups.extend((args.first..end).map(|seed| Setup { sites, strategy, faults, fan_in, seed }));
        }
    }

    let bar = run::bar(setups.len() as u64);
    let threads = find::threads(args.threads);
    let outcomes = runner::in_parallel(setups.into_iter(), threads, &Arc::default(), |setup| many_sites::run(&setup));
    let report = Report::of(bar.wrap_iter(outcomes.into_iter()).collect());
    bar.finish_and_clear();

    if args.json {
        say(&format!("{}\n", serde_json::json!({"faults": faults, "fan_in": fan_in, "rows": report.rows})));
    } else {
        say(&report.to_string());
    }
    if report.is_ok() { Ok(()) } else { Err(Failure::Failed) }
}

//! `folklore-sim query-only`.

use folklore_sim::query_only::{Conditions, run_with};

use crate::{Failure, args::QueryOnlyArgs, say};

pub(crate) fn run(args: &QueryOnlyArgs) -> Result<(), Failure> {
    let mut conditions = Conditions::default();
    conditions.peer_limit = args.max_inbound_peers.map(Into::into);
    conditions.stay_seconds = args.stay.map(Into::into);
    let report = run_with(args.seed, args.members.into(), args.holders.into(), args.seconds.into(), conditions);
    say(&format!("{:#}\n", serde_json::json!(report)));
    if report.is_consistent() {
        Ok(())
    } else {
        Err(Failure::Broken("undelivered, stale_copies and replicated_to_members must all be 0".into()))
    }
}

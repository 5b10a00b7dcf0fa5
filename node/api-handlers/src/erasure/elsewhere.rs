//! Says what an erasure cannot reach from this node.

use std::collections::{BTreeMap, BTreeSet};

use folklore_api::ApiResult;
use folklore_banks::{Banks, Members, SiteNames, local_bank, wait};
use folklore_protocol::{LessonId, Status};
use folklore_store::storage::bank::BankInfo;

const OWN_RUNS: &str = "other sites keep their own runs, so repeat this at";
const AWAY: &str = "sites that are not connected keep examples and lessons until they sync";
const OUTDATED: &str = "sites with an unsupported release may keep examples and lessons until they are upgraded";
const FORMER: &str = "former members keep what they have read";
const BACKUPS: &str = "earlier backups, bundles and exports keep the text: replace them; only a restore over this \
    data directory erases it again";

pub(super) fn warnings(banks: &Banks, public_copies: &[(BankInfo, LessonId)]) -> ApiResult<Vec<String>> {
    let snapshot = wait(banks.engine.snapshot())?;
    let mut sites = BTreeMap::<&str, BTreeSet<String>>::new();
    for bank in banks.all().iter().filter(|bank| !local_bank::is_local(bank)) {
        let names = SiteNames::new(banks, bank);
        let members = Members::at(banks, bank.clone(), &snapshot)?;
        for key in members.keys() {
            let role = members.roster.role(&key);
            if key == banks.me || role.status == Status::Retired {
                continue;
            }
            let reasons: &[&str] = if role.left || !members.roster.may_read(&key) {
                &[FORMER]
            } else if members.peers.outdated.contains(&key) {
                &[OWN_RUNS, OUTDATED]
            } else if snapshot.peers.iter().any(|peer| peer.id == key && peer.connected) {
                &[OWN_RUNS]
            } else {
                &[OWN_RUNS, AWAY]
            };
            let site = names.of(&key);
            let name = site.name.unwrap_or(site.node);
            for &reason in reasons {
                sites.entry(reason).or_default().insert(name.clone());
            }
        }
    }
    let lines = sites.into_iter().map(|(reason, names)| format!("{reason}: {}", Vec::from_iter(names).join(", ")));
    let copies = public_copies.iter().map(|(bank, id)| {
        format!("{id} is a copy in the public bank '{}', whose followers and git history may keep it", bank.name)
    });
    Ok(lines.chain(copies).chain([BACKUPS.to_owned()]).collect())
}

//! Dumps under concurrent writes, and erased runs.

use folklore_protocol::Outcome;
use folklore_store::storage::bank::{Batch, Store, verify_files};

use crate::common::{action, home, key, new_run, open, open_clean, run, teach};

#[test]
fn a_dump_includes_values_that_are_added_replaced_and_removed_while_it_runs() {
    let dir = tempfile::tempdir().unwrap();
    let store = open_clean(&dir.path().join("live"));
    store.set_setting("shrinks", &[1; 60_000]).unwrap();
    let lease = store.begin_run(new_run("open"), 1).unwrap();
    let (mut entries, mut written) = (Vec::new(), false);
    let dumped = store.dump(|entry| {
        // Once the iterator has passed the packs and logs, and is inside the long setting.
        if entry.len() > 20_000 && !std::mem::replace(&mut written, true) {
            let runs = (0..300).map(|n| run(n, Outcome::Success, 10)).collect();
            store.write(home().id, &key(1), 1, Batch { runs, ..teach(0..5) }).unwrap();
            store.set_setting("shrinks", &[2]).unwrap();
            store.record_step(&lease, 1, &action(1), 2).unwrap();
        }
        entries.push(entry.to_vec());
        Ok(())
    });
    dumped.unwrap();
    let load = |name, skip| {
        Store::load_dump(&dir.path().join(name), entries.iter().skip(skip).cloned().map(Ok), None, &[], |_| false)
    };
    assert!(load("partial", 1).unwrap_err().to_string().contains("damaged"));
    assert_eq!(load("copy", 0).unwrap(), store.counts());
    let (copy, report) = open(&dir.path().join("copy"));
    assert!(report.restored.is_some() && report.steps.is_empty(), "{report:?}");
    assert_eq!((copy.setting("shrinks"), copy.run_info("open").unwrap().steps), (Some(vec![2]), 1));
}

#[test]
fn an_erased_run_leaves_a_healthy_store_and_can_be_stored_again() {
    let dir = tempfile::tempdir().unwrap();
    let runs: Vec<_> = (0..3).map(|n| run(n, Outcome::Success, 30_000)).collect();
    let store = open_clean(dir.path());
    let write = |runs| store.write(home().id, &key(1), 1, Batch { runs, ..Batch::default() }).unwrap();
    write(runs.clone());
    let erased = store.erase_runs(&[runs[0].digest, runs[1].digest, [7; 32]]).unwrap();
    assert_eq!((erased.erased, erased.not_rewritten, store.tasks()), (2, None, vec!["task 2".to_owned()]));
    write(vec![runs[1].clone()]);
    drop(store);
    assert!(verify_files(dir.path(), |_| {}).unwrap().ok());
    for from_summary in [true, false] {
        let (store, report) = open(dir.path());
        assert!(report.is_clean() && report.from_summary == from_summary, "{report:?}");
        assert_eq!(store.run_digests(), [runs[2].digest, runs[1].digest]);
        drop(store);
        std::fs::remove_file(dir.path().join("bank.summary")).unwrap();
    }
}

//! Carries the catalogue from a clean stop to the next start.
//!
//! Without it, a truncated file looks like a write that a crash has cut off, and a missing file like no thread.

use std::{
    collections::BTreeMap,
    fs::File,
    io::{self, BufWriter, Write},
    path::Path,
};

use folklore_os::Replacement;
use folklore_protocol::{canonical, thread::ItemId};

use super::{
    Listing, Space, ThreadId,
    records::{self, Kind, Records},
};

const NAME: &str = "inventory";

pub(super) fn write(dir: &Path, threads: &[(ThreadId, Listing)]) -> io::Result<()> {
    let path = dir.join(NAME);
    let staged = Replacement::via(&path.with_extension("tmp"), &path)?;
    let mut out = BufWriter::new(staged.file());
    for thread in threads {
        out.write_all(&records::encode(Kind::Header, ItemId::default(), &canonical::encode(thread)))?;
    }
    out.flush()?;
    drop(out);
    staged.commit().map(drop)
}

/// Reads the intact records and removes the file, which the running store would outdate.
pub(super) fn take(dir: &Path) -> io::Result<BTreeMap<ThreadId, Listing>> {
    let threads = read(dir)?;
    discard(dir).map(|()| threads)
}

pub(super) fn read(dir: &Path) -> io::Result<BTreeMap<ThreadId, Listing>> {
    let mut threads = BTreeMap::new();
    let file = match File::open(dir.join(NAME)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(threads),
        file => file?,
    };
    let mut records = Records::new(&file, file.metadata()?.len());
    while records.next_record()?.is_some() {
        threads.extend(records::decode::<(ThreadId, Listing)>(&records.payload));
    }
    threads.retain(|id, _| !has_been_shared(dir, id));
    Ok(threads)
}

/// Sharing a local thread moves it to another file. After a rollback, release 0.1.2 does so and leaves the inventory.
fn has_been_shared(dir: &Path, id: &ThreadId) -> bool {
    let shared = ThreadId { space: Space::shared(id.space.bank), key: id.key.clone() };
    *id != shared && !id.path_in(dir).exists() && shared.path_in(dir).exists()
}

pub(super) fn discard(dir: &Path) -> io::Result<()> {
    records::remove_file(&dir.join(NAME))
}

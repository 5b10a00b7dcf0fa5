//! Three sites that share north's bank, and the links between them.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
};

use folklore_client::detach;
use futures::future::try_join_all;

use super::{Step, site::Site, until};

pub(super) struct Sites {
    pub north: Site,
    pub south: Site,
    pub west: Site,
    pub bank: String,
    /// The folder of their homes.
    pub dir: PathBuf,
}

impl Sites {
    /// A fleet as `fleet init` and `fleet join` set it up, both with these `options`.
    pub(super) async fn start_fleet(dir: &Path, options: &[&str]) -> Step<Self> {
        let north = Site::start("north", dir, &[&["fleet", "init"], options].concat()).await?;
        let bank = north.default_bank().await?;
        let ticket = north.invite(&bank).await?;
        let join = [&["fleet", "join", ticket.as_str()], options].concat();
        let (south, west) = tokio::try_join!(Site::start("south", dir, &join), Site::start("west", dir, &join))?;
        Self { north, south, west, bank, dir: dir.to_owned() }.in_sync().await
    }

    /// Plain nodes, as coding agents have them.
    pub(super) async fn start_team(dir: &Path) -> Step<Self> {
        let north = Site::start_plain("north", dir, None).await?;
        let bank = north.default_bank().await?;
        let ticket = north.invite(&bank).await?;
        let join = |name| Site::start_plain(name, dir, Some(ticket.as_str()));
        let (south, west) = tokio::try_join!(join("south"), join("west"))?;
        Self { north, south, west, bank, dir: dir.to_owned() }.in_sync().await
    }

    async fn in_sync(self) -> Step<Self> {
        for site in [&self.south, &self.west] {
            until(&format!("{} reaches north", site.name), || site.sees(&self.north)).await?;
        }
        until("all sites have the bank", || self.agree()).await?;
        Ok(self)
    }

    pub(super) fn all(&self) -> [&Site; 3] {
        [&self.north, &self.south, &self.west]
    }

    /// Whether all three hold the same records.
    pub(super) async fn agree(&self) -> Step<bool> {
        same_root(&self.all(), &self.bank).await
    }

    /// Cuts or heals the links of one site. A cut returns once the site has no connection.
    pub(super) async fn set_links_cut(&self, site: &Site, is_cut: bool) -> Step<()> {
        for other in self.all().into_iter().filter(|other| other.id != site.id) {
            other.block(site, is_cut).await?;
            site.block(other, is_cut).await?;
        }
        if is_cut {
            until(&format!("{} is cut off", site.name), || async { Ok(site.connected().await? == 0) }).await?;
        }
        Ok(())
    }

    pub(super) async fn set_all_links_cut(&self, is_cut: bool) -> Step<()> {
        self.set_links_cut(&self.south, is_cut).await?;
        self.set_links_cut(&self.west, is_cut).await
    }

    pub(super) async fn stop(self) -> Step<()> {
        try_join_all([self.north, self.south, self.west].map(Site::stop)).await.map(drop)
    }
}

pub(super) async fn same_root(sites: &[&Site], bank: &str) -> Step<bool> {
    let mut roots = BTreeSet::new();
    for site in sites {
        roots.insert(site.root(bank).await?);
    }
    Ok(roots.len() == 1)
}

/// Whether a daemon is running or stopping on any home in `dir`.
pub(super) fn has_daemon(dir: &Path) -> bool {
    let Ok(entries) = fs::read_dir(dir) else { return false };
    entries.flatten().any(|entry| detach::is_active(&entry.path()).unwrap_or(false))
}

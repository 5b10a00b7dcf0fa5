//! Tells the user of a new home that its daemon will download the re-ranking model.

use folklore_config::Home;
use folklore_embedding::reranker::download_notice;

use super::{Context, up::home_config};

/// Whether a local home is yet to be made.
pub(super) fn lacks_home(context: &Context) -> bool {
    matches!((context.remote(), context.data()), (Ok(None), Ok(dir)) if Home::open(&dir).is_err())
}

/// For a command other than `up` that makes a home, or whose hooks will. The daemon reports invalid settings.
pub(super) fn for_new_home(context: &mut Context) {
    let config = context.data().and_then(|dir| home_config(&dir));
    if let Some(notice) = config.ok().and_then(|config| download_notice(config.reranking(true))) {
        context.out.note(&notice);
    }
}

//! `folklore formats`: list the supported import formats. Needs no daemon.

use folklore_api::ApiResult;
use serde::Serialize;

use super::{Context, words::table};

#[derive(Serialize)]
struct Known {
    formats: Vec<Shown>,
}

#[derive(Serialize)]
struct Shown {
    name: &'static str,
    shape: &'static str,
    /// Runs, lessons, or both.
    gives: folklore_formats::Gives,
    /// Whether the reader was written from documentation alone, without real sample files.
    from_description: bool,
}

pub(super) fn run(context: &mut Context) -> ApiResult<u8> {
    let shown = |f: &folklore_formats::Format| {
        let folklore_formats::Format { name, shape, gives, from_description, .. } = *f;
        Shown { name, shape, gives, from_description }
    };
    let tables = Shown {
        name: folklore_formats::table::NAME,
        shape: folklore_formats::table::SHAPE,
        gives: folklore_formats::Gives::Lessons,
        from_description: false,
    };
    let known = Known { formats: folklore_formats::named_formats().map(shown).chain([tables]).collect() };
    context.show_own(&known, text)
}

fn text(known: &Known) -> String {
    let row = |format: &Shown| {
        let note = if format.from_description { " (written from a description)" } else { "" };
        let gives = match format.gives {
            folklore_formats::Gives::Runs => "runs",
            folklore_formats::Gives::Lessons => "lessons",
            folklore_formats::Gives::Both => "both",
        };
        vec![format.name.to_owned(), gives.to_owned(), format!("{}{note}", format.shape)]
    };
    table(known.formats.iter().map(row))
}

//! Keeps with each span or log record what its resource says about it.

use std::rc::Rc;

use crate::spans::{Attributes, environment_in};

/// A span or a log record that is not yet decoded.
pub(super) struct ResourceRecord<R> {
    pub record: R,
    pub environment: Option<Rc<str>>,
}

impl<R> ResourceRecord<R> {
    /// The `records` of the resource with these attributes.
    pub(super) fn all(resource: &Attributes, records: impl Iterator<Item = R>) -> impl Iterator<Item = Self> {
        let environment: Option<Rc<str>> = environment_in(resource).map(Rc::from);
        records.map(move |record| Self { record, environment: environment.clone() })
    }
}

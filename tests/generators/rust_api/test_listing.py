"""The listings of small crates, from the real rustdoc."""

import os
import subprocess
from pathlib import Path

from .__main__ import differences, write
from .listing import JSON_FLAGS, list_crates


def listings(directory: Path, outer: str, inner: str = "") -> dict[str, list[str]]:
    """Lists a workspace of two crates."""
    common = ["-", "--edition=2024", "--crate-type=lib", "--cap-lints=allow", "--out-dir=."]
    for command, source in (
        (["rustc", *common, "--crate-name=inner", "--emit=metadata"], inner),
        (["rustdoc", *common, "--crate-name=inner", *JSON_FLAGS], inner),
        (["rustdoc", *common, "--crate-name=outer", *JSON_FLAGS, "--extern=inner=libinner.rmeta"], outer),
    ):
        env = os.environ | {"RUSTC_BOOTSTRAP": "1"}
        subprocess.run(command, input=source, text=True, cwd=directory, env=env, check=True)
    return list_crates(directory.glob("*.json"))


def test_each_public_item_has_a_line_with_its_signature(tmp_path: Path) -> None:
    source = """
        #[derive(Clone, Copy, PartialEq)]
        #[non_exhaustive]
        pub struct Page { pub number: u32, size: usize }
        impl Page {
            pub const FIRST: u32 = 1;
            pub async fn read<T: Default>(&mut self, from: &[u8], each: impl Fn(T) -> bool) -> std::io::Result<()> {
                Ok(())
            }
            pub(crate) fn internal(&self) {}
        }
        impl TryFrom<u8> for Page { type Error = (); fn try_from(_: u8) -> Result<Self, ()> { Err(()) } }
        impl From<Page> for u32 { fn from(page: Page) -> u32 { page.number } }
        pub struct Id<T>(pub T, u8);
        impl Id<u8> { pub fn byte(self) -> [u8; 1] { [0] } }
        pub enum Event { Stop, Data(Vec<u8>), Move { to: Option<Page> } }
        pub trait Sink: Send { type Item; fn put(&self, item: Self::Item); fn flush(&self) {} }
        #[deprecated]
        #[doc(hidden)]
        pub fn old(callback: Box<dyn FnMut(&str) + Send>) {}
        pub type Pair<'a> = (&'a str, fn(u8) -> u8);
    """
    assert listings(tmp_path, source)["outer"] == [
        "Event enum",
        "Event::Data variant(Vec<u8>)",
        "Event::Move variant {}",
        "Event::Move::to field Option<Page>",
        "Event::Stop variant",
        "Id struct<T>(T, _)",
        "Id::byte fn(self) -> [u8; 1] in impl Id<u8>",
        "Page impl Clone, Copy, PartialEq",
        "Page impl From<Page> for u32",
        "Page impl TryFrom<u8> for Page { type Error = (); }",
        "Page struct { .. } #[non_exhaustive]",
        "Page::FIRST const u32",
        "Page::number field u32",
        "Page::read async fn<T: Default>(&mut self, &[u8], impl Fn(T) -> bool) -> io::Result<()>",
        "Pair type<'a> = (&'a str, fn(u8) -> u8)",
        "Sink trait: Send",
        "Sink::Item type",
        "Sink::flush fn(&self) { .. }",
        "Sink::put fn(&self, Self::Item)",
        "old fn(Box<dyn FnMut(&str) + Send>) #[deprecated]",
    ]


def test_no_line_names_a_private_module(tmp_path: Path) -> None:
    inner = """
        mod private { pub struct Reader; pub struct Unnamed; pub fn open() -> Unnamed { Unnamed } }
        pub mod files { pub use crate::private::{Reader, open}; }
        pub use private::Reader;
    """
    outer = """
        mod private { pub mod deep { pub fn read(reader: inner::files::Reader) {} } }
        pub use private::deep::*;
        pub use inner as formats;
        pub mod all { pub use inner::files::*; }
    """
    assert listings(tmp_path, outer, inner) == {
        "inner": ["Reader struct", "files mod", "files::Reader = Reader", "files::open fn() -> inner::_::Unnamed"],
        "outer": [
            "all mod",
            "all::Reader = inner::Reader",
            "all::open = inner::files::open",
            "formats = inner",
            "read fn(inner::Reader)",
        ],
    }


def test_a_listing_is_stale_after_an_addition_or_without_its_crate(tmp_path: Path) -> None:
    write(tmp_path, {"store": ["open fn()"]})
    assert differences(tmp_path, {"store": ["open fn()"]}) == []
    assert "+close fn()" in differences(tmp_path, {"store": ["close fn()", "open fn()"]})
    assert "+run fn()" in differences(tmp_path, {"store": ["open fn()"], "sim": ["run fn()"]})
    assert "-open fn()" in differences(tmp_path, {})

use std::process::Command;

use tempfile::TempDir;

use super::{
    super::anchors::decode,
    Presence::{Absent, InDoubt, Present},
    *,
};

const AMPLE_TIME: Duration = Duration::from_secs(60);

fn git(root: &Path, args: &[&str]) {
    let mut git = Command::new("git");
    git.args(args).current_dir(root).env_remove("GIT_DIR").env_remove("GIT_INDEX_FILE");
    assert!(git.output().unwrap().status.success());
}

fn repository(files: &[(&str, &str)]) -> TempDir {
    let root = TempDir::new().unwrap();
    for (name, text) in files {
        let path = root.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
    git(root.path(), &["init"]);
    git(root.path(), &["add", "."]);
    root
}

#[track_caller]
fn assert_all(root: &TempDir, expected: Presence, names: &[&str]) {
    let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
    let anchors = decode(&names).into_iter().collect();
    let found = Checkout::new(root.path(), AMPLE_TIME).search(&anchors).unwrap();
    assert_eq!(found.len(), names.len());
    assert!(found.values().all(|presence| *presence == expected), "{found:?}");
}

#[test]
fn a_path_counts_below_any_folder_and_as_it_is_on_disk() {
    let root = repository(&[("api/db/seed.sh", ""), ("old.sh", ""), (".gitignore", ".env"), (".env", "")]);
    fs::rename(root.path().join("old.sh"), root.path().join("new.sh")).unwrap();
    assert_all(&root, Present, &["path:db/seed.sh", "path:api/db", "path:new.sh"]);
    assert_all(&root, Absent, &["path:old.sh", "path:eed.sh", "path:api/seed.sh", "path:--help"]);
    assert_all(&root, InDoubt, &["path:.env"]);
}

#[test]
fn a_script_must_be_defined_for_its_own_runner() {
    let root = repository(&[
        ("web/package.json", r#"{"scripts": {"db:seed": "x"}, "dependencies": {"lint": "1"}}"#),
        ("broken/package.json", r#"{"scripts": {"merge": "#),
        ("Makefile", ".PHONY: old\nAPPS := \\\n\tshop\nall proto: gen\n\techo fmt: ok\ntest-%:\n"),
        ("justfile", "@fmt path='.':\n  all: x\n"),
    ]);
    assert_all(&root, Present, &["script:db:seed", "make:proto", "just:fmt"]);
    assert_all(&root, Absent, &["script:lint", "make:old", "make:fmt", "just:all"]);
    assert_all(&root, InDoubt, &["script:merge", "make:shop", "make:test-api"]);
}

#[test]
fn an_identifier_is_a_whole_word_outside_documents() {
    let root = repository(&[("yarn_store.py", "def load_yarns_v2(): pass"), ("CHANGELOG.md", "Removed load_yarns.")]);
    assert_all(&root, Present, &["identifier:load_yarns_v2", "identifier:yarn_store"]);
    assert_all(&root, Absent, &["identifier:load_yarns"]);
}

#[test]
fn a_sparse_checkout_does_not_lack_what_it_leaves_out() {
    let root = repository(&[("Makefile", "seed: load_yarns")]);
    git(root.path(), &["update-index", "--skip-worktree", "Makefile"]);
    fs::remove_file(root.path().join("Makefile")).unwrap();
    assert_all(&root, Present, &["path:Makefile"]);
    assert_all(&root, InDoubt, &["make:seed", "identifier:load_yarns"]);
}

#[cfg(unix)]
#[test]
fn symbolic_links_reveal_nothing_outside_the_checkout() {
    let outside = repository(&[("there.py", "load_yarns")]);
    let root = repository(&[("README", "")]);
    std::os::unix::fs::symlink(outside.path(), root.path().join("link")).unwrap();
    std::os::unix::fs::symlink(outside.path().join("there.py"), root.path().join("file.py")).unwrap();
    assert_all(&root, InDoubt, &["path:link/there.py", "path:link/not-there.py"]);
    assert_all(&root, Absent, &["identifier:load_yarns"]);
}

#[test]
fn nothing_is_concluded_without_time_or_without_a_listing() {
    let root = repository(&[("README", "")]);
    let anchors = BTreeMap::from([((), decode(&["path:gone.sh".into()]))]);
    let lacking = |limit| Checkout::new(root.path(), limit).lacking(anchors.clone());
    assert_eq!(lacking(AMPLE_TIME)[&()], [Lack { anchor: anchors[&()][0].clone(), cause: Cause::Removed }]);
    assert!(lacking(Duration::ZERO).is_empty());

    let files = list_files(root.path(), Instant::now() + AMPLE_TIME).unwrap();
    assert_eq!(Checkout::new(root.path(), Duration::ZERO).find_identifiers(&files, &["gone"]).unwrap(), [InDoubt]);

    fs::write(root.path().join(".git/index"), "damaged").unwrap();
    assert!(lacking(AMPLE_TIME).is_empty());
}

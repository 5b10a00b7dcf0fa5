use std::fs;

use tempfile::TempDir;

use super::*;

fn project(files: &[(&str, &str)]) -> TempDir {
    let root = tempfile::tempdir().unwrap();
    for (name, text) in files {
        let path = root.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
    root
}

fn uses(root: &TempDir, place: &str, package: &str) -> bool {
    Dependencies::at(root.path(), &[place.to_owned()]).uses(&package.parse().unwrap())
}

#[test]
fn each_kind_of_file_shows_the_version() {
    let table = "version = 1\n[[package]]\nname = \"quill_mq\"\nversion = \"2.1.0\"\n";
    for (package, file, text) in [
        ("cargo:quill_mq", "Cargo.lock", table),
        (
            "cargo:quill_mq",
            "Cargo.toml",
            "[target.'cfg(unix)'.dependencies]\nq = { package = 'quill_mq', version = '2' }",
        ),
        ("npm:@q/mq", "package.json", r#"{"devDependencies": {"q": "npm:@q/mq@^2.1"}}"#),
        ("npm:@q/mq", "node_modules/@q/mq/package.json", r#"{"name": "@q/mq", "version": "2.1.0"}"#),
        ("npm:@q/mq", "package-lock.json", r#"{"packages": {"": {}, "node_modules/@q/mq": {"version": "2.1.0"}}}"#),
        ("npm:@q/mq", "package-lock.json", r#"{"dependencies": {"@q/mq": {"version": "2.1.0"}}}"#),
        ("npm:@q/mq", "pnpm-lock.yaml", "packages:\n\n  '@q/mq@2.1.0':\n    resolution: {}\n"),
        ("npm:@q/mq", "pnpm-lock.yaml", "packages:\n  /@q/mq@2.1.0(peer@1.0.0):\n"),
        ("npm:@q/mq", "yarn.lock", "\"@q/mq@^2\", \"@q/mq@*\":\n  version \"2.1.0\"\n"),
        ("npm:@q/mq", "yarn.lock", "\"@q/mq@npm:^2\":\n  version: 2.1.0\n"),
        ("npm:@q/mq", "bun.lock", "{\"packages\": {\n\"@q/mq\": [\"@q/mq@2.1.0\", \"\", {}],\n}}"),
        ("pypi:quill-mq", "uv.lock", table),
        ("pypi:quill-mq", "Pipfile.lock", r#"{"default": {"Quill-MQ": {"version": "==2.1.0"}}}"#),
        ("pypi:quill-mq", "requirements-dev.txt", "# quill-mq==1\n-e .\nQuill.MQ[tls]==2.1.0 \\\n  --hash=sha256:0\n"),
        ("pypi:quill-mq", "pyproject.toml", "[project]\ndependencies = [\"quill-mq (~=2.1) ; os_name == 'posix'\"]"),
        ("pypi:quill-mq", "pyproject.toml", "[tool.poetry.dependencies]\nquill-mq = '^2.1'"),
        ("pypi:quill-mq", ".venv/lib/python3.12/site-packages/quill_mq-2.1.0.dist-info/METADATA", ""),
        ("pypi:quill-mq", "venv/Lib/site-packages/Quill_MQ-2.1.0.dist-info/METADATA", ""),
    ] {
        for text in [text.to_owned(), format!("\u{feff}{}", text.replace('\n', "\r\n"))] {
            let root = project(&[(file, &text)]);
            for (rest, is_used) in [("", true), (" >=2", true), (" <3", true), (" <2", false), ("x", false)] {
                assert_eq!(uses(&root, "", &format!("{package}{rest}")), is_used, "{file}{rest}: {text}");
            }
        }
    }
}

#[test]
fn a_manifest_that_allows_other_versions_proves_none() {
    let root = project(&[("requirements.txt", "quill-mq>=1")]);
    assert!(!uses(&root, "", "pypi:quill-mq >=2") && !uses(&root, "", "pypi:quill-mq <2"));
    assert!(uses(&root, "", "pypi:quill-mq >=1"));
}

#[test]
fn each_member_of_a_workspace_has_its_own_version() {
    let lock = ["1.4.0", "2.1.0"].map(|version| format!("[[package]]\nname = 'quill'\nversion = '{version}'\n"));
    let root = project(&[
        ("Cargo.lock", &lock.concat()),
        ("Cargo.toml", "[workspace.dependencies]\nquill = '2'"),
        ("new/Cargo.toml", "[dependencies]\nquill.workspace = true"),
        ("old/Cargo.toml", "[dependencies]\nquill = '1'"),
        ("web/package.json", r#"{"dependencies": {"quill": "3.0.0"}}"#),
    ]);
    assert!(uses(&root, "new/src/lib.rs", "cargo:quill >=2.1") && !uses(&root, "new/src/lib.rs", "cargo:quill 1"));
    assert!(uses(&root, "old/src/lib.rs", "cargo:quill >=1.4") && !uses(&root, "old/src/lib.rs", "cargo:quill 2"));
    assert!(uses(&root, "", "npm:quill 3") && !uses(&root, "old/src/lib.rs", "npm:quill 3"));
}

#[test]
fn each_ecosystems_metadata_names_a_bank() {
    let root = project(&[
        ("Cargo.lock", "[[package]]\nname = 'quill'\nversion = '1.0.0'"),
        ("vendor/quill/Cargo.toml", "[package]\nname = 'quill'\nmetadata.folklore.bank = 'https://a.example/q'"),
        ("web/package.json", r#"{"dependencies": {"@q/mq": "1", "absent": "1"}}"#),
        (
            "web/node_modules/@q/mq/package.json",
            r#"{"name": "@q/mq", "folklore": {"bank": "git+https://a.example/q"}}"#,
        ),
        (".venv/Lib/site-packages/q-1.dist-info/METADATA", "Project-URL: Folklore, https://a.example/q"),
        (".venv/Lib/site-packages/r-1.dist-info/METADATA", "Name: r\n\nProject-URL: Folklore, https://a.example/r"),
    ]);
    let found = NamedBanks::of(root.path(), root.path());
    assert_eq!(found.by_url.len(), 1);
    assert_eq!(Vec::from_iter(&found.by_url["https://a.example/q"]), ["cargo:quill", "npm:@q/mq", "pypi:q"]);
    assert_eq!(Vec::from_iter(found.not_installed), ["npm:absent"]);
}

use std::fs;

use super::*;

const FILES: [&str; 5] = ["Makefile", "web/Makefile", "web/b c.ts", "web/src/a.ts", "api/models.py"];

fn checkout() -> tempfile::TempDir {
    let root = tempfile::tempdir().unwrap();
    for folder in [".git", "web/src", "api"] {
        fs::create_dir_all(root.path().join(folder)).unwrap();
    }
    for file in FILES {
        fs::write(root.path().join(file), "").unwrap();
    }
    root
}

/// The existing files that a reader finds.
fn files(reader: Reader, root: &Path, action: &str) -> Vec<&'static str> {
    let mentions = reader.read(action);
    FILES.into_iter().filter(|file| mentions.iter().any(|it| it.path == root.join(file))).collect()
}

#[test]
fn a_directory_is_left_where_the_shell_leaves_it() {
    let root = checkout();
    for before in [
        "make -C web &&",
        "make -Cweb;",
        "npm --prefix=web test ||",
        "git -C web -C src status\n",
        "(cd web && make) &&",
        "(cd web; (cd src; ls)) 2>&1 | tail;",
        "cd web && make && cd .. &&",
        "cd web/src; cd - >/dev/null;",
        "pushd web; pushd src; popd; popd;",
        "Push-Location web; Pop-Location;",
        "x=$(cd web && pwd);",
        "echo \"`cd web`\";",
        "cd web | cat;",
        "bash -lc 'cd web && make';",
        "echo cd web;",
        "git commit -m 'cd web; it'\\''s done';",
        "git commit -m \"$(cat <<'E'\ncd web) \"it's\nE\n)\" &&",
        "cat <<E >/dev/null\ncd web\nE\n",
        "# cd web, isn't it?\n",
        "cd nowhere; cd $UNKNOWN_FOLDER;",
        "cd web/src && cd \"$(git rev-parse --show-toplevel)\" &&",
        "top=$PWD; cd web; cd \"$top\";",
    ] {
        let action = format!("{before} sed -i s/a/b/ Makefile api/models.py");
        assert_eq!(files(Reader::new(root.path()), root.path(), &action), ["Makefile", "api/models.py"], "{action}");
    }
}

#[test]
fn a_word_is_read_in_the_directory_of_its_command() {
    let root = checkout();
    for (action, expected) in [
        ("cd web && cat Makefile", &["web/Makefile"][..]),
        ("if cd -P web 2>/dev/null; then cat b\\ c.ts; fi", &["web/b c.ts"]),
        ("{ cd web; }; cat <Makefile", &["web/Makefile"]),
        ("git -C web diff Makefile", &["web/Makefile"]),
        ("git -C web diff >Makefile", &["Makefile"]),
        ("npm --prefix web run lint api/models.py", &["api/models.py"]),
        ("sudo sh -c \"cd web/src && cat a.ts\"", &["web/src/a.ts"]),
        ("dir=web; tsc --project=$dir/src/a.ts", &["web/src/a.ts"]),
        ("grep -C 3 x api/models.py", &["api/models.py"]),
        ("cat <<E\nMakefile\nE\ncat api/models.py", &["api/models.py"]),
        ("echo it's; cat api/models.py", &["api/models.py"]),
        // The client has reported the folder in which the script ended.
        ("cd .. && cat api/models.py", &["api/models.py"]),
    ] {
        assert_eq!(files(Reader::new(root.path()), root.path(), action), expected, "{action}");
    }
}

#[test]
fn fragments_see_into_other_languages() {
    let root = checkout();
    for action in [
        "python -c \"open('web/src/a.ts')\"",
        "python <<E\nrun(['cat', 'a.ts'], cwd='web/src'); open('a.ts')\nE",
        "tmux send-keys 'cd web; cat src/a.ts'",
        r#"terminal {"keys":"cd web && cat src/a.ts"}"#,
    ] {
        assert!(files(Reader::new(root.path()), root.path(), action).is_empty(), "{action}");
        assert_eq!(files(Reader::new(root.path()).with_fragments(), root.path(), action), ["web/src/a.ts"], "{action}");
    }
}

#[test]
fn broken_and_deeply_nested_scripts_are_read_to_their_end() {
    let root = checkout();
    for piece in ["(", ")", "$(", "`", "\"", "'", "\\", "<<", ">", "é&", "$", "sh -c ", "a=$a/b;", "\"$(`"] {
        let action = format!("cat Makefile; {}", piece.repeat(2_001));
        assert_eq!(files(Reader::new(root.path()).with_fragments(), root.path(), &action), ["Makefile"], "{piece}");
    }
}

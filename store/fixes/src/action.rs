//! Parses a step's action and classifies tools and commands.

use serde_json::{Map, Value};

use crate::shell::{self, Command};
use crate::step::StepKind;
use crate::text::{among, subwords};

/// What a tool or command does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum ToolKind {
    /// Reads, computes or takes notes, and changes nothing.
    Read,
    /// Looks for files, text or pages.
    Search,
    /// Changes a file.
    Edit,
    /// Runs a program.
    Execute,
    /// Waits or polls for output.
    Wait,
    /// Anything else. For a tool call, assume that it changes something.
    Other,
}

impl ToolKind {
    /// Classifies a tool by the first known verb in its name: `get_order`, `WebSearch`, `mcp__github__get_issue`.
    pub fn of_tool(name: &str) -> Self {
        const READ: &str = "get list read view show look lookup check calculate compute think thinking plan query \
            fetch open browse count describe verify inspect log ask track estimate quote compare preview ls cat status \
            retrieve screenshot snapshot";
        const CHANGE: &str = "create update delete remove add set send cancel book modify exchange return transfer \
            post put submit request start stop move merge close change";
        let name = name.rsplit("__").next().unwrap_or(name);
        let words: Vec<String> = subwords(name.rsplit(['.', ':', '/']).next().unwrap_or(name)).collect();
        let has = |list: &str| words.iter().any(|word| among(word, list));
        if has("stdin") || has("output") && has("bash task shell command job process") {
            return Self::Wait;
        }
        if has("todo todos") && has("write read")
            || words.first().is_some_and(|w| w == "task") && has("create update")
            || words == ["update", "plan"]
        {
            return Self::Read;
        }
        if has("replace") || has("file") && has("create update delete") {
            return Self::Edit;
        }
        let verbs = [
            (READ, Self::Read),
            ("search find grep glob", Self::Search),
            ("edit editor write patch", Self::Edit),
            ("bash shell exec execute run terminal powershell", Self::Execute),
            ("wait sleep poll await", Self::Wait),
            (CHANGE, Self::Other),
        ];
        let kind = |word: &String| verbs.iter().find(|(list, _)| among(word, list)).map(|(_, kind)| *kind);
        words.iter().find_map(kind).unwrap_or(Self::Other)
    }

    /// Classifies a step's action. Of several shell commands, the one with the strongest effect decides.
    pub fn of_action(action: &str) -> Self {
        Action::parse(action).kind()
    }

    pub(crate) fn of_command(command: &Command) -> Self {
        const READ: &str = "cat nl head tail sed less more awk wc echo printf pwd whoami id stat file diff cmp od xxd \
            which whereis type command printenv uname date du df ps lsof ss netstat sort uniq cut tr jq true false \
            test [ [[ { } fi done for while set man locale exit readlink realpath open goto scroll_up \
            scroll_down submit where Write-Host Write-Output";
        const QUERIES: &str = "status log diff show blame grep list ls ls-files freeze info view ps logs version help \
            rev-parse describe inspect search checks watch which tasks whoami doctor";
        let program = command.program();
        let has_flag = |list: &str| command.argv().any(|word| among(word, list));
        let in_place = among(program, "sed perl") && command.argv().any(|w| regex!(r"^-[0pnEr]*i|^--in-p").is_match(w));
        // The verb may follow a wrapper or a noun: `python -m pip list`, `gh pr view`.
        let mut verbs = command.operands().take(2).take_while(|word| !among(word, "add install run test"));
        if in_place
            || among(program, "patch apply_patch tee edit create insert Set-Content Add-Content")
            || program == "git" && command.operands().next() == Some("apply")
            || program == "str_replace_editor" && !has_flag("view")
            || among(program, READ) && command.output.is_some()
        {
            Self::Edit
        } else if among(program, "grep egrep rg ag find fd ls dir findstr tree locate find_file search_dir search_file")
        {
            Self::Search
        } else if among(program, "sleep wait Start-Sleep") {
            Self::Wait
        } else if among(program, READ)
            || program.is_empty()
            || regex!("^(Get|Select|Test|Resolve|Measure)-[A-Z]").is_match(program)
            || has_flag("--version -version --help -h -V --list --dry-run")
            || command.argv().any(|word| word.starts_with("--get"))
            || !among(program, "mkdir touch rm cp mv cd chmod")
                && verbs.any(|verb| among(verb, QUERIES) || verb.starts_with("list-"))
        {
            Self::Read
        } else {
            Self::Execute
        }
    }
}

/// A structured tool call.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Call {
    pub name: String,
    pub arguments: Map<String, Value>,
}

impl Call {
    /// Whether it is to one of the file, planning or web tools that coding clients bring along.
    pub fn is_client_tool(&self, output: &str) -> bool {
        const FILE_ARGUMENTS: &str = "file file_path filePath path paths absolute_path dir_path target_file \
            target_directory notebook_path pattern glob_pattern";
        const OTHER_TOOLS: &str = "task agent spawnagent skill askuserquestion enterplanmode exitplanmode updateplan \
            todowrite writetodos webfetch websearch applypatch killshell taskstop taskoutput";
        let handles_files = matches!(ToolKind::of_tool(&self.name), ToolKind::Read | ToolKind::Search | ToolKind::Edit)
            && self.arguments.keys().any(|key| among(key, FILE_ARGUMENTS));
        let is_rejected_by_client = regex!("<tool_use_error>|InputValidationError").is_match(output);
        !self.name.starts_with("mcp")
            && (handles_files || is_rejected_by_client || among(&subwords(&self.name).collect::<String>(), OTHER_TOOLS))
    }

    /// Whether it may have changed something on a server, although its name reads like a lookup or a pause.
    ///
    /// A name cannot rule that out: `open_period` and `get_consent` both act. A client's own tools and thinking never do.
    pub fn may_act(&self) -> bool {
        !self.is_client_tool("") && !subwords(&self.name).any(|word| among(&word, "think thinking todo todos sleep"))
    }

    /// Whether it runs a program, such as code that the agent wrote.
    pub fn runs_code(&self) -> bool {
        const NAMES: &str = "python ipython interpreter repl eval jupyter sandbox";
        let is_named = subwords(&self.name).any(|word| among(&word, NAMES));
        match ToolKind::of_tool(&self.name) {
            ToolKind::Execute => true,
            ToolKind::Other => is_named || self.text("code script").is_some(),
            _ => false,
        }
    }

    /// The first of these space-separated arguments that is a string.
    pub fn text(&self, keys: &str) -> Option<&str> {
        keys.split(' ').find_map(|key| self.arguments.get(key)?.as_str())
    }
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Action {
    Shell(Vec<Command>),
    Call(Call),
    /// Words for the user, or nothing.
    Message,
}

impl Action {
    pub fn parse(action: &str) -> Self {
        let action = action.trim();
        if StepKind::of(action) != StepKind::Call {
            return Self::Message;
        }
        let call = regex!(r"^[A-Za-z_][\w.:/-]*").find(action).and_then(|name| {
            Some(Call { name: name.as_str().to_owned(), arguments: serde_json::from_str(&action[name.end()..]).ok()? })
        });
        let Some(call) = call else {
            // A line editor's command is followed by source code, not by more commands.
            let editor = regex!(r"^edit [0-9]+:[0-9]+").find(action);
            return Self::Shell(shell::parse(editor.map_or(action, |command| command.as_str())));
        };
        if ToolKind::of_tool(&call.name) == ToolKind::Execute
            && let Some(script) = call.text("command cmd")
        {
            let directory = call.text("cwd workdir working_directory directory dir_path");
            let change = directory.map(|directory| shell::parse(&format!("cd {directory}"))).unwrap_or_default();
            return Self::Shell(change.into_iter().take(1).chain(shell::parse(script)).collect());
        }
        Self::Call(call)
    }

    pub fn commands(&self) -> &[Command] {
        match self {
            Self::Shell(commands) => commands,
            Self::Call(_) | Self::Message => &[],
        }
    }

    pub fn kind(&self) -> ToolKind {
        match self {
            Self::Call(call) if matches!(call.text("command action"), Some("view" | "screenshot")) => ToolKind::Read,
            Self::Call(call) => ToolKind::of_tool(&call.name),
            Self::Message => ToolKind::Other,
            Self::Shell(commands) => {
                let kinds: Vec<_> = commands.iter().filter(|c| c.program() != "cd").map(ToolKind::of_command).collect();
                let by_effect = [ToolKind::Edit, ToolKind::Execute, ToolKind::Search, ToolKind::Read, ToolKind::Wait];
                by_effect.into_iter().find(|kind| kinds.contains(kind)).unwrap_or(ToolKind::Other)
            }
        }
    }
}

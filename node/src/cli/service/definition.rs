//! The text that defines a service, for each manager. It lacks the daemon's flags, which `up` reads from the home.

/// Longer than a clean stop, which lets calls finish for 20 s.
const DAEMON_STOP_SECONDS: u32 = 45;
/// A gateway lets answers finish for ten minutes.
const GATEWAY_STOP_SECONDS: u32 = 630;

/// No field holds a control character.
pub(super) struct Definition<'a> {
    pub name: &'a str,
    pub program: String,
    pub home: String,
    pub variables: Vec<(&'static str, String)>,
    pub role: &'a Role,
}

/// The process that a service runs.
pub(super) enum Role {
    Daemon,
    /// `daemon` is the name of the daemon's service.
    Gateway {
        daemon: String,
        flags: Vec<String>,
    },
}

impl Definition<'_> {
    fn words(&self) -> Vec<&str> {
        let mut words = vec![self.program.as_str(), "--data", self.home.as_str()];
        match self.role {
            Role::Daemon => words.extend(["up", "--service"]),
            Role::Gateway { flags, .. } => {
                words.push("gateway");
                words.extend(flags.iter().map(String::as_str));
            }
        }
        words
    }

    fn stop_seconds(&self) -> u32 {
        match self.role {
            Role::Daemon => DAEMON_STOP_SECONDS,
            Role::Gateway { .. } => GATEWAY_STOP_SECONDS,
        }
    }

    /// Retries for ever, because an address may appear long after boot. Exit code 2 means invalid settings.
    pub fn systemd_unit(&self, wanted_by: &str) -> String {
        // systemd refuses these characters in the program's own path, or does not unescape them there.
        let is_plain = !self.program.contains(['"', '\'', '\\', '$', '*', '?', '[']);
        let shell = ["/bin/sh", "-c", r#"exec "$0" "$@""#].into_iter().filter(|_| !is_plain);
        let command: Vec<_> = shell.chain(self.words()).map(|word| systemd_word(&word.replace('$', "$$"))).collect();
        let variable = |(name, value): &(_, _)| format!("Environment={}\n", systemd_word(&format!("{name}={value}")));
        let stop_seconds = self.stop_seconds();
        let (description, after) = match self.role {
            Role::Daemon => ("node", "local-fs.target".to_owned()),
            // At shutdown the order is reversed, so the daemon still records the last answers.
            Role::Gateway { daemon, .. } => ("gateway", format!("{daemon}.service")),
        };
        format!(
            "# Written by `folklore service install`, which replaces this file.\n\
             [Unit]\nDescription=Folklore {description}\nAfter=network.target {after}\nStartLimitIntervalSec=0\n\n\
             [Service]\nType=exec\nExecStart={}\n{}Restart=on-failure\nRestartSec=10\nRestartPreventExitStatus=2\n\
             KillMode=mixed\nTimeoutStopSec={stop_seconds}\nUMask=0077\nLimitCORE=0\n\n\
             [Install]\nWantedBy={wanted_by}\n",
            command.join(" "),
            self.variables.iter().map(variable).collect::<String>(),
        )
    }

    /// Without a session type, launchd loads an agent only at a desktop login.
    pub fn launchd_agent(&self, log: &str, is_headless: bool) -> String {
        let session = if is_headless { "\n  <key>LimitLoadToSessionType</key><string>Background</string>" } else { "" };
        let string = |text: &str| format!("<string>{}</string>", xml_text(text));
        let variable = |(name, value): &(_, String)| format!("<key>{name}</key>{}", string(value));
        let (name, log) = (string(self.name), string(log));
        let words: String = self.words().into_iter().map(string).collect();
        let stop_seconds = self.stop_seconds();
        let variables: String = self.variables.iter().map(variable).collect();
        format!(
            r#"<?xml version="1.0" encoding="UTF-8"?>
<plist version="1.0">
<dict>
  <key>Label</key>{name}
  <key>ProgramArguments</key><array>{words}</array>
  <key>EnvironmentVariables</key><dict>{variables}</dict>
  <key>RunAtLoad</key><true/>{session}
  <key>KeepAlive</key><dict><key>SuccessfulExit</key><false/></dict>
  <key>ExitTimeOut</key><integer>{stop_seconds}</integer>
  <key>StandardOutPath</key>{log}
  <key>StandardErrorPath</key>{log}
</dict>
</plist>
"#
        )
    }

    /// Detaches, because a task in the foreground keeps a console window open. Fails with a path in which the Task
    /// Scheduler would expand `%NAME%`, for which it has no escape.
    pub fn logon_task(&self, account: &str) -> Result<String, &str> {
        if let Some(path) = [&self.program, &self.home].into_iter().find(|path| path.matches('%').count() > 1) {
            return Err(path);
        }
        // A backslash before the closing quote would escape it.
        let home = format!("{}{}", self.home, if self.home.ends_with('\\') { "\\" } else { "" });
        let [account, program, home] = [account, &self.program, &home].map(xml_text);
        Ok(format!(
            r#"<?xml version="1.0" encoding="UTF-16"?>
<Task version="1.2" xmlns="http://schemas.microsoft.com/windows/2004/02/mit/task">
  <Triggers><LogonTrigger><UserId>{account}</UserId></LogonTrigger></Triggers>
  <Principals><Principal id="User"><UserId>{account}</UserId><LogonType>InteractiveToken</LogonType></Principal></Principals>
  <Settings>
    <DisallowStartIfOnBatteries>false</DisallowStartIfOnBatteries>
    <StopIfGoingOnBatteries>false</StopIfGoingOnBatteries>
    <ExecutionTimeLimit>PT0S</ExecutionTimeLimit>
    <Priority>5</Priority>
  </Settings>
  <Actions Context="User">
    <Exec><Command>"{program}"</Command><Arguments>--data "{home}" up --detach</Arguments></Exec>
  </Actions>
</Task>
"#
        ))
    }
}

/// Quotes a word, and keeps `%` from starting a specifier.
fn systemd_word(word: &str) -> String {
    format!("\"{}\"", word.replace('\\', "\\\\").replace('"', "\\\"").replace('%', "%%"))
}

fn xml_text(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

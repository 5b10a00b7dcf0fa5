# Installs a release of Folklore on Windows: install.ps1 [-Directory DIRECTORY] [-Url URL]
# The release workflow fills in the default URL.
param(
    [string]$Directory = "$env:LOCALAPPDATA\Programs\folklore",
    [string]$Url = '@URL@'
)

# A scope of its own keeps these preferences out of a session that pipes this script to Invoke-Expression.
& {
    $ErrorActionPreference = 'Stop'
    $ProgressPreference = 'SilentlyContinue'
    $name = 'folklore-x86_64-pc-windows-msvc'
    $Directory = (New-Item -ItemType Directory -Force -Path $Directory).FullName
    $work = (New-Item -ItemType Directory -Path (Join-Path $Directory ".folklore-install.$PID")).FullName
    try {
        $archive = Join-Path $work "$name.zip"
        Invoke-WebRequest -UseBasicParsing -Uri "$Url/$name.zip" -OutFile $archive
        Invoke-WebRequest -UseBasicParsing -Uri "$Url/$name.zip.sha256" -OutFile "$archive.sha256"
        $actual = (Get-FileHash -Algorithm SHA256 -LiteralPath $archive).Hash
        if ("$actual  $name.zip" -ne "$(Get-Content -LiteralPath "$archive.sha256")") {
            throw "checksum mismatch in $name.zip; nothing was installed"
        }
        Expand-Archive -LiteralPath $archive -DestinationPath $work

        foreach ($program in Get-ChildItem -LiteralPath (Join-Path $work "$name/bin")) {
            $installed = Join-Path $Directory $program.Name
            # A running program can be renamed, but not replaced or deleted. A later upgrade deletes it.
            if (Test-Path -LiteralPath $installed) { Move-Item -LiteralPath $installed "$installed.$(New-Guid).old" }
            Move-Item -LiteralPath $program.FullName $installed
        }
        Get-ChildItem -LiteralPath $Directory -Filter 'folklore*.old' |
            Where-Object Name -Match '\.[0-9a-f-]{36}\.old$' | Remove-Item -ErrorAction SilentlyContinue
    } finally {
        Remove-Item -Recurse -Force -LiteralPath $work
    }

    Write-Output "Installed folklore in $Directory"
    if (($env:PATH -split [IO.Path]::PathSeparator) -notcontains $Directory) {
        Write-Output 'Add that directory to your PATH.'
    }
}

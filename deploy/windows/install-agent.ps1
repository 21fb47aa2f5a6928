<#
.SYNOPSIS
Installs or upgrades the office agent from a wheel, and starts it as a scheduled task.

.DESCRIPTION
Run this script as an administrator. Running it again upgrades the agent and keeps its data.
The script has not been run on Windows. See docs/reference/windows.md for what has been tested.

.PARAMETER Wheel
The wheel file of the axis. A constraints.txt in the same folder selects the dependency versions.

.PARAMETER Clerks
The user or group that may use the mailbox and the document folders.

.PARAMETER Folder
The agent's folder. The default is the folder of the installed agent, or C:\Truc.

.PARAMETER WheelFolder
A folder with the wheels of all dependencies, for an installation without internet access.

.PARAMETER Python
The python.exe to use. The default is the newest Python that is installed for all users.

.EXAMPLE
.\install-agent.ps1 -Wheel .\axis-VERSION-py3-none-any.whl -Clerks VanThu -Folder D:\Truc
#>

# Keep this file in ASCII: Windows PowerShell reads a file without a byte order mark as ANSI.
#Requires -Version 5.1
[CmdletBinding()]
param(
    [Parameter(Mandatory = $true)] [string] $Wheel,
    [Parameter(Mandatory = $true)] [string] $Clerks,
    [string] $Folder,
    [string] $WheelFolder,
    [string] $Python
)

Set-StrictMode -Version 2.0
$ErrorActionPreference = 'Stop'

$TaskName = 'AxisAgent'
$ShortcutName = [regex]::Unescape('H\u1ed9p th\u01b0 v\u0103n b\u1ea3n')
$DocumentFolders = 'outbox', 'sent', 'rejected', 'inbox', 'suspect'
$TaskDefinition = @'
<Task version="1.3" xmlns="http://schemas.microsoft.com/windows/2004/02/mit/task">
  <RegistrationInfo>
    <Description>Axis office agent</Description>
  </RegistrationInfo>
  <Triggers>
    <BootTrigger>
      <Enabled>true</Enabled>
    </BootTrigger>
    <!-- RestartOnFailure does not cover every exit of a program that has started. This trigger
         repeats indefinitely, and IgnoreNew makes it do nothing while the agent is running. -->
    <TimeTrigger>
      <Repetition>
        <Interval>PT1M</Interval>
      </Repetition>
      <StartBoundary>2020-01-01T00:00:00</StartBoundary>
      <Enabled>true</Enabled>
    </TimeTrigger>
  </Triggers>
  <Principals>
    <Principal id="Agent">
      <!-- LOCAL SERVICE -->
      <UserId>S-1-5-19</UserId>
      <RunLevel>LeastPrivilege</RunLevel>
    </Principal>
  </Principals>
  <Settings>
    <!-- The default limit is 72 hours. -->
    <ExecutionTimeLimit>PT0S</ExecutionTimeLimit>
    <RestartOnFailure>
      <Interval>PT1M</Interval>
      <Count>255</Count>
    </RestartOnFailure>
    <MultipleInstancesPolicy>IgnoreNew</MultipleInstancesPolicy>
    <DisallowStartIfOnBatteries>false</DisallowStartIfOnBatteries>
    <StopIfGoingOnBatteries>false</StopIfGoingOnBatteries>
    <StartWhenAvailable>true</StartWhenAvailable>
    <!-- Normal priority, because clerks wait for the mailbox. The default is below normal. -->
    <Priority>4</Priority>
  </Settings>
  <Actions Context="Agent">
    <Exec>
      <Command>"{0}"</Command>
      <Arguments>agent run --folder "{1}" --enroll</Arguments>
      <WorkingDirectory>{1}</WorkingDirectory>
    </Exec>
  </Actions>
</Task>
'@

function Get-CurrentAccount {
    $identity = [Security.Principal.WindowsIdentity]::GetCurrent()
    $principal = [Security.Principal.WindowsPrincipal] $identity
    $role = [Security.Principal.WindowsBuiltInRole]::Administrator
    @{ Sid = $identity.User.Value; IsAdministrator = $principal.IsInRole($role) }
}

function Get-AccountSid([string] $Name) {
    $account = [Security.Principal.NTAccount] $Name
    $account.Translate([Security.Principal.SecurityIdentifier]).Value
}

# Runs a program, and throws $Failure unless it succeeds.
function Invoke-Program([string] $Program, [string[]] $Arguments, [string] $Failure) {
    # Some hosts of Windows PowerShell treat every line on stderr as an error.
    $ErrorActionPreference = 'Continue'
    $global:LASTEXITCODE = -1
    & $Program @Arguments
    if ($global:LASTEXITCODE -ne 0) { throw $Failure }
}

function Resolve-FullPath([string] $Path) {
    $full = $ExecutionContext.SessionState.Path.GetUnresolvedProviderPathFromPSPath($Path)
    [IO.Path]::GetFullPath($full).TrimEnd('\', '/')
}

function Assert-AxisWheel([string] $Path) {
    if ($Path -notlike '*.whl' -or -not (Test-Path -LiteralPath $Path -PathType Leaf)) {
        throw "$Path is not a wheel file. Pass the .whl file of the axis in -Wheel."
    }
    Add-Type -AssemblyName System.IO.Compression.FileSystem
    try { $archive = [IO.Compression.ZipFile]::OpenRead($Path) }
    catch { throw "$Path is damaged or unreadable. Copy the file again." }
    try { $agent = $archive.GetEntry('adapters/agent/command.py') }
    finally { $archive.Dispose() }
    if (-not $agent) {
        throw ("$Path does not contain the office agent. Ask the operator of the axis for the " +
            'wheel. The package named axis on PyPI is an unrelated program.')
    }
}

# Returns a suitable python.exe. It must be in Program Files, where users cannot replace it.
function Find-Python([string] $Requested) {
    if ($Requested) {
        $candidates = @(Resolve-FullPath $Requested)
    } else {
        $key = 'HKLM:\SOFTWARE\Python\PythonCore\*\InstallPath'
        $candidates = @(Get-ItemProperty -Path $key -ErrorAction SilentlyContinue |
            Where-Object { $_.PSObject.Properties['ExecutablePath'] } |
            ForEach-Object { $_.ExecutablePath } | Sort-Object -Descending)
    }
    $programs = $env:ProgramFiles + [IO.Path]::DirectorySeparatorChar
    $check = 'import sys; sys.exit(sys.version_info < (3, 11) or sys.maxsize < 2**32)'
    foreach ($candidate in $candidates) {
        if (-not $candidate.StartsWith($programs, [StringComparison]::OrdinalIgnoreCase)) {
            Write-Host "Ignoring $candidate, because it is not in $env:ProgramFiles."
            continue
        }
        try {
            Invoke-Program $candidate @('-I', '-c', $check) 'it is too old or not 64-bit' | Out-Host
            return $candidate
        } catch {
            Write-Host "Ignoring ${candidate}: $_"
        }
    }
    throw ("64-bit Python 3.11 or newer was not found in $env:ProgramFiles. In the installer " +
        'from python.org, choose "Customize installation" and install Python for all users.')
}

# Refuses a folder that cannot be protected, or whose permissions must not be replaced.
function Assert-AgentFolder([string] $Path, [string] $AdministratorSid) {
    # The path becomes part of a command line, an XML document and an ANSI shortcut.
    if ($Path -cnotmatch '^[A-Za-z0-9 _.:\\/-]{4,120}$') {
        throw ("'$Path' cannot be the agent's folder. Pass a path such as D:\Truc in -Folder, " +
            'with at most 120 unaccented letters, digits, spaces, dots, hyphens and underscores.')
    }
    $drive = [IO.Path]::GetPathRoot($Path).TrimEnd('\')
    $disk = Get-CimInstance -ClassName Win32_LogicalDisk | Where-Object { $_.DeviceID -eq $drive }
    if (-not $disk -or $disk.DriveType -ne 3 -or $disk.FileSystem -ne 'NTFS') {
        throw "$Path is not on a local NTFS disk. Pass another folder in -Folder."
    }
    if (-not (Test-Path -LiteralPath $Path)) { return }
    $entries = @(Get-ChildItem -LiteralPath $Path -Force)
    if ($entries -and -not (Test-Path -LiteralPath (Join-Path $Path '.agent'))) {
        throw "$Path contains files that do not belong to an agent. Pass a new folder in -Folder."
    }
    foreach ($entry in $entries + (Get-Item -LiteralPath $Path -Force)) {
        if ($entry.Attributes -band [IO.FileAttributes]::ReparsePoint) {
            throw "$($entry.FullName) is a link. Replace it with an ordinary folder or file."
        }
    }
    $owner = (Get-Acl -LiteralPath $Path).GetOwner([Security.Principal.SecurityIdentifier]).Value
    if ($owner -notin 'S-1-5-32-544', 'S-1-5-18', $AdministratorSid) {
        throw ("$Path belongs to another user. Pass a new folder in -Folder, or check its " +
            "contents and run: takeown /a /r /f `"$Path`"")
    }
}

# Creates a folder if necessary, and replaces its owner and permissions. Nothing is inherited from
# its parent. Administrators and SYSTEM have full control, and $Entries (in SDDL) adds to that.
function Set-FolderAccess([string] $Path, [string] $Entries) {
    [void] [IO.Directory]::CreateDirectory($Path)
    $acl = Get-Acl -LiteralPath $Path
    $descriptor = "O:BAD:PAI(A;OICI;FA;;;BA)(A;OICI;FA;;;SY)$Entries"
    $acl.SetSecurityDescriptorSddlForm($descriptor, 'Owner, Access')
    Set-Acl -LiteralPath $Path -AclObject $acl
}

function Set-AgentFolderAccess([string] $Path, [string] $ClerkSid) {
    $read, $readAndAdd, $modify = '0x1200a9', '0x1200af', '0x1301bf'
    $agent = "(A;OICI;$modify;;;LS)"
    $contents = "(A;OICIIO;$modify;;;$ClerkSid)"  # applies to the contents, not to the folder
    # The private folders come first, so that they never inherit the clerks' read access.
    [void] [IO.Directory]::CreateDirectory($Path)
    $state = Join-Path $Path '.agent'
    Set-FolderAccess $state $agent
    Set-FolderAccess (Join-Path $Path 'keys') $agent
    Set-FolderAccess $Path "$agent(A;OICI;$read;;;$ClerkSid)"
    # Document folders are assembled here, and keep their permissions when they are renamed.
    Set-FolderAccess (Join-Path $state 'making') "$agent$contents"
    foreach ($name in $DocumentFolders) {
        Set-FolderAccess (Join-Path $Path $name) "$agent(A;;$readAndAdd;;;$ClerkSid)$contents"
    }
}

# Renames a folder, waiting up to 30 seconds for a stopped agent to release its files.
function Move-ProgramFolder([string] $From, [string] $To) {
    foreach ($attempt in 1..30) {
        try { [IO.Directory]::Move($From, $To); return }
        catch { Start-Sleep -Seconds 1 }
    }
    throw "$From is in use. Close all axis commands and windows that use it, and try again."
}

# Builds the virtual environment. If that fails, the previous environment is restored.
function Install-Environment([string] $Path, [string] $BasePython, [string[]] $PipArguments) {
    $previous = "$Path.previous"
    if (Test-Path -LiteralPath $Path) {
        # Both folders exist only if an earlier upgrade was interrupted.
        if (Test-Path -LiteralPath $previous) { Remove-Item -LiteralPath $Path -Recurse -Force }
        else { Move-ProgramFolder $Path $previous }
    }
    try {
        Set-FolderAccess $Path '(A;OICI;0x1200a9;;;BU)(A;OICI;0x1200a9;;;LS)'
        # -I keeps Python from importing files from the current folder, such as Downloads.
        Invoke-Program $BasePython @('-I', '-m', 'venv', $Path) (
            "Python could not create a virtual environment in $Path. Repair Python and try again.")
        $pip = @('-I', '-m', 'pip', 'install', '--no-input', '--no-cache-dir') + $PipArguments
        Invoke-Program (Join-Path $Path 'Scripts\python.exe') $pip (
            'pip could not install the agent; see its messages above. Check the internet ' +
            'connection, or pass a folder with the wheels of all dependencies in -WheelFolder.')
        Invoke-Program (Join-Path $Path 'Scripts\axis.exe') @('--version') (
            'The installed program does not start. Send the messages above to the operator.')
    } catch {
        if (Test-Path -LiteralPath $Path) { Remove-Item -LiteralPath $Path -Recurse -Force }
        if (Test-Path -LiteralPath $previous) {
            Move-ProgramFolder $previous $Path
            Write-Host 'The previous version has been restored.'
        }
        throw
    }
    if (Test-Path -LiteralPath $previous) { Remove-Item -LiteralPath $previous -Recurse -Force }
}

function Get-PipArgumentList([string] $WheelPath, [string] $Dependencies) {
    $constraints = Join-Path ([IO.Path]::GetDirectoryName($WheelPath)) 'constraints.txt'
    if (Test-Path -LiteralPath $constraints) { '--constraint', $constraints }
    else { Write-Warning "$constraints is missing, so pip will select untested versions." }
    if ($Dependencies) {
        $found = Resolve-FullPath $Dependencies
        if (-not (Test-Path -LiteralPath $found -PathType Container)) {
            throw "The folder $found does not exist. Correct or omit -WheelFolder."
        }
        '--no-index', '--find-links', $found
    }
    "${WheelPath}[pkcs11]"
}

function New-MailboxShortcut([string] $Program, [string] $Path) {
    $shell = New-Object -ComObject WScript.Shell
    $desktop = $shell.SpecialFolders.Item('AllUsersDesktop')
    # WScript.Shell cannot save a file with a Vietnamese name, so the file is renamed afterwards.
    $temporary = Join-Path $desktop "$TaskName.lnk"
    $shortcut = $shell.CreateShortcut($temporary)
    # If the command fails, "pause" keeps its message on the screen.
    $shortcut.TargetPath = $env:ComSpec
    $command = '"{0}" --lang vi agent open --folder "{1}"' -f $Program, $Path
    $shortcut.Arguments = '/d /s /c "{0} || pause"' -f $command
    $shortcut.WorkingDirectory = $Path
    $shortcut.IconLocation = '%SystemRoot%\System32\shell32.dll,1'
    $shortcut.Save()
    Move-Item -LiteralPath $temporary -Destination (Join-Path $desktop "$ShortcutName.lnk") -Force
}

function Start-AgentTask([string] $Program, [string] $Path) {
    $definition = $TaskDefinition -f $Program, $Path
    Register-ScheduledTask -TaskName $TaskName -Xml $definition -Force | Out-Null
    Start-ScheduledTask -TaskName $TaskName
    Start-Sleep -Seconds 15  # an agent with invalid settings exits within this time
    if ((Get-ScheduledTask -TaskName $TaskName).State -ne 'Running') {
        throw ("The agent is installed, but the task $TaskName is not running. To see the " +
            "reason, run: & '$Program' agent run --folder '$Path' --enroll")
    }
}

$step = 'Checking the requirements'
try {
    $account = Get-CurrentAccount
    if (-not $account.IsAdministrator) {
        throw 'Administrator rights are required. Start PowerShell with "Run as administrator".'
    }
    if (-not [Environment]::Is64BitProcess) {
        throw 'The agent requires 64-bit Windows. Start PowerShell without "(x86)" in its name.'
    }
    if (Test-Path -LiteralPath (Join-Path $env:ProgramFiles 'Axis Agent\runtime\python.exe')) {
        throw 'The agent was installed with its installer. Upgrade it with a newer installer.'
    }
    $Wheel = Resolve-FullPath $Wheel
    Assert-AxisWheel $Wheel
    $pipArguments = @(Get-PipArgumentList $Wheel $WheelFolder)
    try { $clerkSid = Get-AccountSid $Clerks }
    catch { throw "The user or group '$Clerks' was not found. Create it, or correct -Clerks." }
    $Python = Find-Python $Python
    $task = Get-ScheduledTask -TaskName $TaskName -ErrorAction SilentlyContinue
    if (-not $Folder -and $task) { $Folder = $task.Actions[0].WorkingDirectory }
    if (-not $Folder) { $Folder = Join-Path $env:SystemDrive 'Truc' }
    $Folder = Resolve-FullPath $Folder
    Assert-AgentFolder $Folder $account.Sid

    $step = "Setting the permissions of $Folder"
    Write-Host $step
    Set-AgentFolderAccess $Folder $clerkSid

    $environment = Join-Path $env:ProgramFiles 'Axis Agent'
    $program = Join-Path $environment 'Scripts\axis.exe'
    $step = "Installing the program in $environment"
    Write-Host $step
    $wasEnabled = $task -and $task.State -ne 'Disabled'
    try {
        if ($task) {
            Disable-ScheduledTask -TaskName $TaskName | Out-Null  # or it restarts within a minute
            Stop-ScheduledTask -TaskName $TaskName
        }
        Install-Environment $environment $Python $pipArguments
    } finally {
        if ($wasEnabled) { Enable-ScheduledTask -TaskName $TaskName | Out-Null }
    }

    $step = "Starting the task $TaskName"
    Write-Host $step
    Start-AgentTask $program $Folder

    $step = 'Creating the desktop shortcut'
    Write-Host $step
    New-MailboxShortcut $program $Folder
} catch {
    $Host.UI.WriteErrorLine("$step failed. $($_.Exception.Message)")
    exit 1
}
Write-Host "The agent is running in $Folder. Open the mailbox with the shortcut '$ShortcutName'."

# Runs the Windows installer on Linux. The commands that exist only on Windows are replaced with
# stand-ins, which keep the state of the simulated machine in a JSON file.
param([string] $Installer, [string] $StateFile)

$global:Machine = Get-Content -Raw -LiteralPath $StateFile | ConvertFrom-Json -AsHashtable

# An alias takes precedence over the installer's function of the same name.
function Get-SimulatedAccount { @{ Sid = 'S-1-5-21-7-500'; IsAdministrator = $Machine.is_admin } }
function Get-SimulatedSid($Name) { $Machine.accounts[$Name] ?? $(throw 'no such account') }
Set-Alias Get-CurrentAccount Get-SimulatedAccount
Set-Alias Get-AccountSid Get-SimulatedSid

function Get-ItemProperty($Path, $ErrorAction) {
    $Machine.pythons | ForEach-Object { [pscustomobject] @{ ExecutablePath = $_ } }
}

function Get-CimInstance($ClassName) {
    [pscustomobject] @{ DeviceID = '/'; DriveType = 3; FileSystem = $Machine.file_system }
}

function Get-Acl($LiteralPath) {
    $acl = [pscustomobject] @{ Sddl = '' }
    $acl | Add-Member ScriptMethod GetOwner { @{ Value = $Machine.owner } }
    $acl | Add-Member ScriptMethod SetSecurityDescriptorSddlForm { $this.Sddl = $args[0] }
    $acl
}

function Set-Acl($LiteralPath, $AclObject) { $Machine.acls[$LiteralPath] = $AclObject.Sddl }

function Get-ScheduledTask($TaskName, $ErrorAction) {
    if (-not $Machine.task) { return }
    $state = $Machine.is_running ? 'Running' : $Machine.is_enabled ? 'Ready' : 'Disabled'
    @{ State = $state; Actions = @(([xml] $Machine.task).Task.Actions.Exec) }
}

function Register-ScheduledTask($TaskName, $Xml, [switch] $Force) {
    if ($Machine.task -and -not $Force) { throw 'the task exists' }
    $Machine.task, $Machine.is_enabled = $Xml, $true
}

function Enable-ScheduledTask($TaskName) { $Machine.is_enabled = $true }
function Disable-ScheduledTask($TaskName) { $Machine.is_enabled = $false }
function Start-ScheduledTask($TaskName) { $Machine.is_running = -not $Machine.agent_exits }
function Stop-ScheduledTask($TaskName) { $Machine.is_running = $false }
function Start-Sleep($Seconds) { }

function New-Object($ComObject) {
    $folders = [pscustomobject] @{}
    $folders | Add-Member ScriptMethod Item { $Machine.desktop }
    $shell = [pscustomobject] @{ SpecialFolders = $folders }
    $shell | Add-Member -PassThru ScriptMethod CreateShortcut {
        $link = [pscustomobject] @{
            FullName = $args[0]; TargetPath = ''; Arguments = ''
            WorkingDirectory = ''; IconLocation = ''
        }
        $link | Add-Member -PassThru ScriptMethod Save { Set-Content $this.FullName $this.Arguments }
    }
}

$options = $Machine.options
& $Installer @options
$code = $LASTEXITCODE
$Machine | ConvertTo-Json | Set-Content -LiteralPath $StateFile
exit $code

<Task version="1.3" xmlns="http://schemas.microsoft.com/windows/2004/02/mit/task">
  <!-- See docs/integrate/agent.md. This file has not been run on Windows.
       Keep it in ASCII and without an XML declaration, because schtasks can refuse UTF-8. -->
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
      <Enabled>true</Enabled>
      <StartBoundary>2020-01-01T00:00:00</StartBoundary>
      <Repetition>
        <Interval>PT1M</Interval>
      </Repetition>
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
  </Settings>
  <Actions Context="Agent">
    <Exec>
      <Command>C:\Axis\Scripts\axis.exe</Command>
      <Arguments>agent run --folder D:\Truc</Arguments>
    </Exec>
  </Actions>
</Task>

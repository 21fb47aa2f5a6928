<?xml version="1.0" encoding="UTF-8"?>
<Call xmlns="urn:axis:type:portal-call:1">
  <Sender>000.00.00.H41</Sender>
  <Recipient>000.00.00.G22</Recipient>
  <Destination>VN:GOV:000.00.00.G22:vpcpdvcprovider</Destination>
  <Id>portal-call:H41.07-261102-0031:5c1f0b7e9a4d42c8b3e6a1d07f92c845</Id>
  <ReceivedAt>2026-11-02T02:14:09.120455+00:00</ReceivedAt>
  <Service>DongBoHoSoMC</Service>
  <Step>insert</Step>
  <FirstDossier>H41.07-261102-0031</FirstDossier>
  <Dossier>H41.07-261102-0031</Dossier>
</Call>
